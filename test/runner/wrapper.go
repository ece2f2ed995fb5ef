package main

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

// The go command does not report the processor time of a package. So the runner makes the go
// command start each test binary through the runner with wrapperFlag, which prints that time after
// processorTimePrefix.
const (
	wrapperFlag         = "wrapper"
	processorTimePrefix = "processor time of the package: "
)

// runTestBinary runs a test binary, prints its processor time, and returns its exit status.
func runTestBinary(argv []string) (status int) {
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Start(); err != nil {
		fmt.Println(err)
		return 1
	}
	// The go command sends SIGQUIT to a test binary that hangs, which then prints its stacks.
	quit := make(chan os.Signal, 1)
	signal.Notify(quit, syscall.SIGQUIT)
	go func() { _ = cmd.Process.Signal(<-quit) }()
	if err := cmd.Wait(); err != nil {
		fmt.Println(err)
		status = 1
	}
	fmt.Printf("%s%v\n", processorTimePrefix, processorTime(cmd))
	return status
}

// processorTime returns the time of a command that has ended. It includes the time of all processes
// for which the command or its descendants have waited.
func processorTime(cmd *exec.Cmd) time.Duration {
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}
