package cluster

import (
	"cmp"
	"time"

	"shoal/streams"
)

const (
	shortPass    = 100 * time.Millisecond // after a pass this short, little is left to send
	freezeBudget = 300 * time.Millisecond
	paceInterval = 2 * time.Second
	maxFreezeGap = time.Second
	minFreezeGap = maxFreezeGap / 8
)

// pace decides when a move freezes its source. Usually it does so once, when little is left. If publishers write
// nearly as fast as the copy proceeds, further short freezes slow them down.
type pace struct {
	passStart time.Time
	lastPass  time.Duration
	isClose   bool          // a pass has just ended, and another one would gain little
	budget    time.Duration // a source that is frozen for this long starts no further piece

	intervalStart time.Time
	sent, grown   int64         // bytes in this interval
	gap           time.Duration // between the freezes that slow down publishers; 0 for none
	thawed        time.Time
}

// reset starts the measurements anew. A delay by a fault says nothing about the publishers.
func (p *pace) reset() {
	*p = pace{passStart: time.Now(), intervalStart: time.Now(), budget: freezeBudget}
}

func (p *pace) shouldFreeze() bool { return p.isClose || p.gap > 0 && time.Since(p.thawed) >= p.gap }

// confirm takes note of a piece that the target has stored.
func (p *pace) confirm(piece streams.Piece) {
	if p.isClose = false; piece.EndsPass {
		took := time.Since(p.passStart)
		p.isClose = took < shortPass || p.lastPass > 0 && took >= p.lastPass*7/8
		p.passStart, p.lastPass = time.Now(), took
	}
	if p.sent, p.grown = p.sent+piece.Size, p.grown+piece.Grown; p.gap == 0 {
		p.adjust()
	}
}

// adjust compares the publishers with the copy. While there are freezes, its interval spans whole cycles of them.
func (p *pace) adjust() {
	if time.Since(p.intervalStart) < paceInterval {
		return
	}
	switch isLosing := p.grown > p.sent*3/4; {
	case isLosing && p.gap == minFreezeGap:
		p.budget += freezeBudget
	case isLosing:
		p.gap = cmp.Or(p.gap/2, maxFreezeGap)
	case p.grown < p.sent/4:
		if p.gap *= 2; p.gap > maxFreezeGap {
			p.gap = 0
		}
	}
	p.intervalStart, p.sent, p.grown = time.Now(), 0, 0
}

// thaw takes note of a freeze that did not complete the copy. If it was meant to, the next one may take longer. So
// every move ends, even if its consumers change more in any moment than one budget can send.
func (p *pace) thaw(wasClose bool) {
	p.adjust()
	if p.thawed, p.isClose = time.Now(), false; wasClose {
		p.budget += freezeBudget
	}
}
