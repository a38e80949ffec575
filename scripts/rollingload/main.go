package main

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

func main() {
	var o options
	servers := flag.String("servers", "", "client URLs of all nodes, separated by commas")
	flag.IntVar(&o.rate, "rate", 5000, "messages per second")
	flag.IntVar(&o.requests, "requests", 500, "requests per second")
	flag.IntVar(&o.readers, "readers", 3, "subscribers and responders on each node")
	flag.IntVar(&o.streamRate, "stream_rate", 0, "publishes per second to streams with three replicas")
	flag.DurationVar(&o.maxPause, "max_pause", time.Second, "longest time without a successful publish to a stream")
	flag.BoolVar(&o.inPlace, "in_place", false, "fail if a client is disconnected")
	flag.StringVar(&o.summaryFile, "summary", "", "file for the totals of all steps")
	flag.Parse()
	o.servers = strings.Split(*servers, ",")
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "rollingload:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	if o.rate < 1 || o.requests < 1 || o.readers < 1 || o.servers[0] == "" {
		return errors.New("--servers is needed, and every number must be positive")
	}
	l := newLoad(o)
	defer l.close()
	if err := l.start(); err != nil {
		return err
	}
	if err := l.waitUntilReady(10 * time.Second); err != nil {
		return err
	}
	fmt.Println("ready")
	steps := bufio.NewScanner(os.Stdin)
	for steps.Scan() {
		l.steps.begin(time.Now(), steps.Text())
	}
	end := time.Now()
	l.finish(3 * time.Second)
	fmt.Println()
	r := l.report()
	r.write(os.Stdout)
	err := r.verdict()
	var streams streamReport
	if o.streamRate > 0 {
		var failed error
		streams, failed = l.finishStreams(os.Stdout, end)
		err = errors.Join(err, failed)
	}
	if o.inPlace && slices.ContainsFunc(l.clients(), func(c *client) bool { return len(c.reconnects.all()) > 0 }) {
		err = errors.Join(err, errors.New("a client was disconnected"))
	}
	if o.summaryFile != "" {
		err = errors.Join(err, os.WriteFile(o.summaryFile, []byte(l.summary(r, streams)), 0o644))
	}
	return err
}
