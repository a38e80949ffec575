package accountconf

import (
	"slices"

	"shoal/subjects"
)

// Clients of every account can send requests about themselves to these subjects. The requests reach the
// system account under a subject that names their account, so they reveal nothing about other accounts.
const (
	userInfoSubject     = "$SYS.REQ.USER.INFO"
	accountConnzSubject = "$SYS.REQ.ACCOUNT.PING.CONNZ"
	serverConnzSubject  = "$SYS.REQ.SERVER.PING.CONNZ"
	accountStatzSubject = "$SYS.REQ.ACCOUNT.PING.STATZ"

	systemRequestPrefix = "$SYS.REQ."
)

// systemExports are the implicit exports of the system account. They serve requests about the importing
// account.
var systemExports = []Export{
	{Subject: "$SYS.REQ.ACCOUNT.*.CONNZ", Service: true, Response: ResponseStream, TokenPosition: 4},
	{Subject: "$SYS.REQ.ACCOUNT.*.STATZ", Service: true, Response: ResponseStream, TokenPosition: 4},
	{Subject: "$SYS.DEBUG.SUBSCRIBERS", Service: true},
}

// withSystemExports returns a copy of list with systemExports after the configured exports.
func withSystemExports(list []Options, system string) []Options {
	list = slices.Clone(list)
	i := slices.IndexFunc(list, func(o Options) bool { return o.Name == system })
	if i < 0 {
		i = len(list)
		list = append(list, Options{Name: system})
	}
	list[i].Exports = append(slices.Clip(list[i].Exports), systemExports...)
	return list
}

// systemImports returns an account's implicit imports from the system account, by request subject.
func systemImports(account, system string) map[string]*Service {
	imports := map[string]*Service{userInfoSubject: {UserInfo: true}}
	if account == system {
		return imports
	}
	for from, what := range map[string]string{
		accountConnzSubject: "CONNZ",
		serverConnzSubject:  "CONNZ",
		accountStatzSubject: "STATZ",
	} {
		to := "$SYS.REQ.ACCOUNT." + account + "." + what
		if !subjects.Publishable(to) || subjects.HasWildcard(to) {
			continue // the account's name is not valid in a subject
		}
		if there, err := subjects.NewTransform(from, to); err == nil {
			imports[from] = &Service{Exporter: system, ToExporter: there, Threshold: defaultResponseThreshold}
		}
	}
	return imports
}
