// Package browser tests the console, browser clients and the manual's scripts in Chromium and
// Firefox. Every test that needs a browser belongs here, so that all of them share one process of
// each browser.
package browser
