package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// build builds the programs that are not given, and makes all paths absolute.
func (c *checker) build(root string) (err error) {
	if c.programs[1] == "" {
		if c.programs[1], err = c.link(root, "new", ""); err != nil {
			return err
		}
	}
	if c.programs[0] == "" {
		version := "0.0.1"
		if tag := lastRelease(root); tag != "" && !c.short {
			checkout := filepath.Join(c.dir, "release")
			if _, err := output(exec.Command("git", "clone", "--quiet", "--shared", "--branch", tag, root, checkout)); err != nil {
				return err
			}
			root, version = checkout, strings.TrimPrefix(tag, "v")
		}
		if c.programs[0], err = c.link(root, "old", "-X shoal/node.Version="+version); err != nil {
			return err
		}
	}
	for i, path := range c.programs {
		if c.programs[i], err = filepath.Abs(path); err != nil {
			return err
		}
	}
	return nil
}

// lastRelease returns the last tag before this commit, or "" if there is none or it cannot upgrade in place.
func lastRelease(root string) string {
	tag, err := output(exec.Command("git", "-C", root, "describe", "--tags", "--abbrev=0", "--match", "v[0-9]*", "HEAD^"))
	if err != nil || exec.Command("git", "-C", root, "cat-file", "-e", tag+":node/handover").Run() != nil {
		return ""
	}
	return tag
}

// link builds shoal with the compiler flags of scripts/build, so that both share the cache.
func (c *checker) link(root, name, flags string) (string, error) {
	path := filepath.Join(c.dir, "shoal-"+name)
	build := exec.Command("go", "build", "-C", root, "-trimpath", "-buildvcs=false", "-ldflags", "-s -w "+flags, "-o", path, ".")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	_, err := output(build)
	return path, err
}

// output runs a command and returns what it has printed. An error contains that too.
func output(command *exec.Cmd) (string, error) {
	printed, err := command.CombinedOutput()
	text := strings.TrimSpace(string(printed))
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s", filepath.Base(command.Path), command.Args[1], err, text)
	}
	return text, err
}
