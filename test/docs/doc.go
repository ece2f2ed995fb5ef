// Package docs runs the commands and programs of the manual as they are printed, and tests the
// demos, the installation and the packages.
package docs
