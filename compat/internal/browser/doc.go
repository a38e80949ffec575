// Package browser drives a headless Chromium for tests of web pages. It speaks the DevTools
// protocol over two pipes, so it opens no port.
//
//	b, err := browser.Start()
//	defer b.Close()
//	page, err := b.Open(ctx, url)
//	err = page.Evaluate(ctx, "document.title", &title)
//
// Start reading at browser.go.
package browser
