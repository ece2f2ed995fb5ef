// Package browser tests the console, browser clients and the manual's scripts in Chromium and
// Firefox. Every test that needs a browser belongs here, so that all of them share one process of
// each browser. The variables CHROMIUM, CHROMEDRIVER and FIREFOX name other programs than Debian's.
package browser
