package pubsub

import (
	"slices"

	"shoal/subjects"
)

// A subscription that matches a stream import has a copy in the exporting account, called a shadow. Messages
// that match the shadow go to the original subscription, under the importing account's subject.

// maxImportDepth limits the chain of imports that a message can pass through.
const maxImportDepth = 8

// createShadows creates the shadows of a subscription and records them in it.
func (a *account) createShadows(s *subscription) []*subscription {
	list := a.shadowsOf(s, s.subject, nil, maxImportDepth)
	if len(list) > 0 {
		x := s.copyExtras()
		x.shadows = list
		s.setExtras(x)
	}
	return list
}

// shadowsOf returns the shadows that s needs for a pattern in account a. parent is the shadow in a, or nil if
// s itself is there.
func (a *account) shadowsOf(s *subscription, pattern string, parent *subscription, depth int) (list []*subscription) {
	if depth == 0 || s.noImports {
		return nil
	}
	for _, im := range a.config.Load().Streams {
		wanted, ok := subjects.Intersect(pattern, im.Pattern)
		if !ok {
			continue
		}
		exported, ok := im.ToExporter.Apply(wanted)
		if !ok {
			continue
		}
		exporter := a.broker.accounts.get(im.Exporter)
		shadow := &subscription{
			session: s.session,
			subject: exported,
			queue:   s.queue,
			sid:     s.sid,
			private: s.private,
		}
		shadow.account.Store(exporter)
		shadow.extras.Store(&extras{imported: imported{origin: s, parent: parent, toLocal: im.ToLocal, trace: im.AllowTrace}})
		list = append(list, shadow)
		list = append(list, exporter.shadowsOf(s, exported, shadow, depth-1)...)
	}
	return list
}

// updateShadows adapts a subscription's shadows to the current imports. Unchanged shadows stay in the index,
// so they miss no message. A moving subscription gets no shadow in its old account, where it is still
// present. The caller holds the reload lock exclusively.
func (s *subscription) updateShadows() {
	x := s.copyExtras()
	wanted := slices.DeleteFunc(s.account.Load().shadowsOf(s, s.subject, nil, maxImportDepth), func(shadow *subscription) bool {
		return shadow.account.Load() == x.oldAccount
	})
	var fresh []*subscription
	stale := slices.Clone(x.shadows)
	for i, shadow := range wanted {
		if j := slices.IndexFunc(stale, shadow.sameShadow); j >= 0 {
			wanted[i] = stale[j]
			stale = slices.Delete(stale, j, j+1)
		} else {
			fresh = append(fresh, shadow)
		}
	}
	if len(fresh) == 0 && len(stale) == 0 {
		return
	}
	for _, shadow := range stale {
		shadow.account.Load().remove(shadow)
	}
	x.shadows = wanted
	s.setExtras(x)
	for _, shadow := range fresh {
		shadow.account.Load().add(shadow)
	}
}

// sameShadow reports whether two shadows of one subscription are equivalent.
func (s *subscription) sameShadow(other *subscription) bool {
	x, y := s.extras.Load(), other.extras.Load()
	switch {
	case s.account.Load() != other.account.Load() || s.subject != other.subject || x.trace != y.trace || !x.toLocal.Equal(y.toLocal):
		return false
	case x.parent == nil || y.parent == nil:
		return x.parent == y.parent
	}
	return x.parent.sameShadow(y.parent)
}

// deliveredSubject returns the subject under which the subscriber gets a message, and false if it does not
// get it.
func (x *extras) deliveredSubject(subject string) (string, bool) {
	if x.toLocal != nil {
		var ok bool
		if subject, ok = x.toLocal.Apply(subject); !ok {
			return "", false
		}
	}
	if x.parent != nil {
		return x.parent.extras.Load().deliveredSubject(subject)
	}
	if x.origin != nil {
		if y := x.origin.extras.Load(); y != nil && y.filter != nil && y.filter.Denies(subject) {
			return "", false
		}
	}
	if x.filter != nil && x.filter.Denies(subject) {
		return "", false
	}
	return subject, true
}
