// With this declaration, the package can be built without installing React Native.
declare module "react-native" {
  export const AppState: {
    currentState: string | null;
    addEventListener(type: "change", listener: (state: string) => void): { remove(): void };
  };
}
