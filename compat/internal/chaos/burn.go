package chaos

import (
	"os/exec"
	"runtime"
	"syscall"
	"time"
)

// burnCPU runs two busy processes per CPU for the given duration.
func burnCPU(duration time.Duration) {
	for range 2 * runtime.NumCPU() {
		started := make(chan struct{})
		go func() {
			// Keep this thread alive, because the child is killed when its parent thread exits.
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			command := exec.Command("sh", "-c", "while :; do :; done")
			command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			err := command.Start()
			close(started)
			if err != nil {
				return
			}
			time.Sleep(duration)
			_ = command.Process.Kill()
			_ = command.Wait()
		}()
		<-started
	}
}
