package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// A check is a series of targets of make, each of which runs one or more stages.
type check struct {
	name        string   // the target that runs the whole check
	command     []string // makes the target that is appended to it
	within      string   // the patterns of the packages to which the user has limited the check
	resultsFile string
	out         io.Writer
}

// run makes all targets, and prints the times of their stages. If a target has failed, the error
// names the command that repeats the failures.
func (c *check) run(targets []string) error {
	var stages []stageResult
	var failedTargets, targetsOfPackages []string
	var failedPackages folders
	for _, target := range targets {
		if err := os.WriteFile(c.resultsFile, nil, 0o644); err != nil {
			return err
		}
		cmd := exec.Command(c.command[0], slices.Concat(c.command[1:], []string{target})...)
		cmd.Stdout, cmd.Stderr = c.out, os.Stderr
		hasFailed := cmd.Run() != nil

		results, err := readStages(c.resultsFile)
		if err != nil {
			return err
		}
		stages = append(stages, results...)

		var packages folders
		for _, s := range results {
			packages = append(packages, s.Failed...)
		}
		failedPackages = append(failedPackages, packages...)
		if len(packages) > 0 {
			targetsOfPackages = append(targetsOfPackages, target)
		} else if hasFailed {
			failedTargets = append(failedTargets, target)
		}
	}

	printStages(c.out, stages)

	var commands []string
	if len(failedTargets) > 0 {
		commands = append(commands, c.repeatCommand(failedTargets, c.within))
	}
	if len(failedPackages) > 0 {
		slices.Sort(failedPackages)
		patterns := strings.Join(slices.Compact(failedPackages).arguments(), " ")
		commands = append(commands, c.repeatCommand(targetsOfPackages, patterns))
	}
	if len(commands) == 0 {
		return nil
	}
	return fmt.Errorf("make %s has failed. This command repeats only the failures:\n\n\t%s",
		c.name, strings.Join(commands, " && "))
}

// repeatCommand returns the command that makes the targets for the packages that match patterns.
func (c *check) repeatCommand(targets []string, patterns string) string {
	command := fmt.Sprintf("make %s STEPS='%s'", c.name, strings.Join(targets, " "))
	if patterns == "" || patterns == "./..." {
		return command
	}
	return fmt.Sprintf("%s PKG='%s'", command, patterns)
}
