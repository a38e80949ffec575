package auth

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
)

// attributes maps OIDs to the attribute names that can identify a user. A subject with any other attribute
// matches no user.
var attributes = map[string]string{
	"2.5.4.3":                   "CN",
	"2.5.4.5":                   "SERIALNUMBER",
	"2.5.4.6":                   "C",
	"2.5.4.7":                   "L",
	"2.5.4.8":                   "ST",
	"2.5.4.9":                   "STREET",
	"2.5.4.10":                  "O",
	"2.5.4.11":                  "OU",
	"2.5.4.17":                  "POSTALCODE",
	domainComponent:             "DC",
	"0.9.2342.19200300.100.1.1": "UID",
	"1.2.840.113549.1.9.1":      "EMAILADDRESS",
}

const domainComponent = "0.9.2342.19200300.100.1.25"

// distinguishedName is a parsed name such as "CN=alice,O=x". Each element is one part of the name and holds
// its sorted attributes as "NAME=value".
type distinguishedName [][]string

// parseName parses a distinguished name in the format of RFC 4514. It reports false if s is invalid.
func parseName(s string) (distinguishedName, bool) {
	var name distinguishedName
	var part []string
	for {
		attribute, rest, ok := strings.Cut(s, "=")
		attribute = strings.ToUpper(strings.TrimSpace(attribute))
		if !ok || attribute == "" || strings.ContainsAny(attribute, ",+\\") {
			return nil, false
		}
		value, end, after, ok := parseValue(rest)
		if !ok {
			return nil, false
		}
		part = append(part, attribute+"="+value)
		if end != '+' {
			slices.Sort(part)
			name = append(name, part)
			part = nil
		}
		if end == 0 {
			return name, true
		}
		s = after
	}
}

// parseValue parses an attribute value. end is the separator after it, or 0 at the end of s.
func parseValue(s string) (value string, end byte, rest string, ok bool) {
	s = strings.TrimLeft(s, " ")
	if strings.HasPrefix(s, "#") {
		return "", 0, "", false // binary values are not supported
	}
	var b []byte
	kept := 0 // length of b without unescaped trailing spaces
	for i := 0; i < len(s); i++ {
		switch c := s[i]; c {
		case ',', '+':
			return string(b[:kept]), c, s[i+1:], true
		case '\\':
			if i++; i == len(s) {
				return "", 0, "", false
			}
			if strings.IndexByte(` "#+,;<=>\`, s[i]) >= 0 {
				b = append(b, s[i])
			} else {
				octet, err := hex.DecodeString(s[i:min(i+2, len(s))])
				if err != nil {
					return "", 0, "", false
				}
				b = append(b, octet...)
				i++
			}
			kept = len(b)
		default:
			b = append(b, c)
			if c != ' ' {
				kept = len(b)
			}
		}
	}
	return string(b[:kept]), 0, "", true
}

// equal compares part by part.
func (n distinguishedName) equal(other distinguishedName) bool {
	return slices.EqualFunc(n, other, slices.Equal[[]string])
}

// sorted returns a copy of n with its parts in canonical order.
func (n distinguishedName) sorted() distinguishedName {
	s := slices.Clone(n)
	slices.SortFunc(s, slices.Compare[[]string])
	return s
}

// subjectNames returns the subject of a certificate in two forms. name is nil if the subject has unknown
// attributes. text is the form that Go programs print. It is empty if that form would omit attributes,
// because different subjects could then have the same text.
func subjectNames(cert *x509.Certificate) (name distinguishedName, text string) {
	var raw pkix.RDNSequence
	if _, err := asn1.Unmarshal(cert.RawSubject, &raw); err != nil {
		return nil, ""
	}
	var domains []string
	known := true
	missing := 0 // attributes that text omits
	for _, set := range raw {
		var part []string
		missing += len(set)
		for _, a := range set {
			value, text := a.Value.(string)
			attribute := attributes[a.Type.String()]
			known = known && text && attribute != ""
			part = append(part, attribute+"="+value)
			if text && a.Type.String() == domainComponent {
				domains = append(domains, "DC="+value)
			}
		}
		if len(part) > 0 {
			slices.Sort(part)
			name = append(name, part)
		}
	}
	// A certificate has the most general part first, the text has it last.
	slices.Reverse(name)
	if !known {
		name = nil
	}
	shown := cert.Subject.ToRDNSequence()
	for _, set := range shown {
		missing -= len(set)
	}
	if missing > len(domains) {
		return name, ""
	}
	return name, strings.Join(append([]string{shown.String()}, domains...), ",")
}

// certificateUser returns the user that a certificate identifies. It tries the most specific names first:
// e-mail addresses, host names, URIs and then the subject.
func (u *Users) certificateUser(cert *x509.Certificate, connection string) *userEntry {
	names := slices.Concat(cert.EmailAddresses, cert.DNSNames)
	for _, uri := range cert.URIs {
		names = append(names, uri.String())
	}
	for _, n := range names {
		if e := u.names[n]; e != nil && e.allowsConnection(connection) {
			return e
		}
	}
	subject, text := subjectNames(cert)
	if len(subject) > 0 {
		if e := u.byDistinguishedName(subject, connection); e != nil {
			return e
		}
	}
	if e := u.names[text]; e != nil && e.allowsConnection(connection) {
		return e
	}
	return nil
}

// CertificateIdentifies reports whether cert identifies the named user, by the same rules as [Config.MapCertificates].
func CertificateIdentifies(cert *x509.Certificate, name string) bool {
	e := &userEntry{user: &User{Name: name}}
	u := &Users{names: map[string]*userEntry{name: e}}
	var ok bool
	if e.name, ok = parseName(name); ok {
		u.distinguished = []*userEntry{e}
	}
	return u.certificateUser(cert, "") != nil
}

// byDistinguishedName returns the user whose name has the same parts, preferably in the same order.
func (u *Users) byDistinguishedName(subject distinguishedName, connection string) *userEntry {
	var reordered *userEntry
	sorted := subject.sorted()
	for _, e := range u.distinguished {
		switch {
		case !e.allowsConnection(connection):
		case e.name.equal(subject):
			return e
		case reordered == nil && e.name.sorted().equal(sorted):
			reordered = e
		}
	}
	return reordered
}
