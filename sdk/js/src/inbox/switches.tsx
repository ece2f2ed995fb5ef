import { useId, type ReactElement } from "react";
import type { CategoryState } from "../browser/index.js";
import type { Texts } from "./texts.js";

interface SwitchesProps {
  categories: CategoryState[];
  texts: Texts;
  onSwitch(key: string, isOn: boolean): void;
}

/** The user's preferences, with a switch for each category. */
export function Switches({ categories, texts, onSwitch }: SwitchesProps): ReactElement {
  const id = useId();
  return (
    <div role="group" aria-labelledby={id}>
      <div id={id} className="gopush-caption">
        {texts.categories}
      </div>
      {categories.map(({ key, label, mutable, isOn }) => {
        const isMissing = isOn === undefined;
        // A key may have been muted before the app made it mandatory, so it can be switched on.
        const isLocked = isMissing || (isOn && !mutable);
        return (
          <button
            key={key}
            type="button"
            role="switch"
            className="gopush-switch"
            aria-checked={!!isOn}
            aria-disabled={isLocked}
            onClick={() => isLocked || onSwitch(key, !isOn)}
          >
            <span className="gopush-content">{label}</span>
            {isLocked && (
              <span className="gopush-hint">{isMissing ? texts.unavailable : texts.alwaysOn}</span>
            )}
            <span className="gopush-track" />
          </button>
        );
      })}
    </div>
  );
}
