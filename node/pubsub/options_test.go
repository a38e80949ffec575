package pubsub

import (
	"reflect"
	"testing"
)

func TestNewRejectsBadOptions(t *testing.T) {
	for field, change := range map[string]func(*Options){
		"MaxControlLine":          func(o *Options) { o.MaxControlLine = 0 },
		"MaxPayload":              func(o *Options) { o.MaxPayload = 0 },
		"MaxPending":              func(o *Options) { o.MaxPending = 1 },
		"WriteDeadline":           func(o *Options) { o.WriteDeadline = 0 },
		"RouteWriteDeadline":      func(o *Options) { o.RouteWriteDeadline = -1 },
		"MaxSubscriptions":        func(o *Options) { o.MaxSubscriptions = -1 },
		"MaxSubscriptionTokens":   func(o *Options) { o.MaxSubscriptionTokens = -1 },
		"MaxTracedPayload":        func(o *Options) { o.MaxTracedPayload = -1 },
		"Transport.PendingBudget": func(o *Options) { o.Transport.PendingBudget = 0 },
		"SystemAccount":           func(o *Options) { o.SystemAccount = "" },
		"Logger":                  func(o *Options) { o.Logger = nil },
		"accounts":                func(o *Options) { o.Accounts = []AccountOptions{{}} },
	} {
		o := testOptions(Options{})
		change(&o)
		_, err := New(o)
		wantError(t, err, field)
	}
}

// TestSubscriptionSize keeps a subscription within its size class.
func TestSubscriptionSize(t *testing.T) {
	if size := reflect.TypeFor[subscription]().Size(); size > 96 {
		t.Errorf("a subscription takes %d bytes", size)
	}
}
