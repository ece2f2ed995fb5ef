// React Native's own code installs the globals, as it does when an app starts.

import "react-native/Libraries/Core/setUpGlobals";
import "react-native/Libraries/Core/polyfillPromise";
import "react-native/Libraries/Core/setUpXHR";
import "react-native/Libraries/Core/setUpNavigator";
import "react-native/Libraries/EventEmitter/RCTDeviceEventEmitter";
