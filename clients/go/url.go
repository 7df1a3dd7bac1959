// SPDX-License-Identifier: Apache-2.0

// Reads the URLs of docs/reference/urls.md. No error quotes a part of one, which may be a secret.
//
// Package net/url cannot do this job. It knows no list of hosts, its errors quote the URL, and
// people paste passwords without encoding them. So any "@" may end the credentials, and a URL is
// accepted if exactly one of those readings is well-formed.

package firn

import (
	"errors"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const defaultPort = "7101"

type clusterURL struct {
	hosts                   []string // Each is host:port, or the path of a Unix socket.
	isUnix, hasTLS          bool
	user, password, token   string
	keyspace                string
	caFile, certFile        string
	keyFile                 string
	timeout, openingTimeout time.Duration
	parameters              [][2]string // Names and encoded values.
}

var (
	hostPattern      = regexp.MustCompile(`^(?:([\w.-]+)|\[([\w:.%-]+)\])(?::(\d+))?$`)
	addressPattern   = regexp.MustCompile(`^[^/]*(:\d+$|,)`)
	keyspacePattern  = regexp.MustCompile(`^[\w.~%[:^ascii:]-]+$`)
	parameterPattern = regexp.MustCompile(`^[\w.-]+$`)
	tokenPattern     = regexp.MustCompile(`^[[:print:]]+$`)
	secretPattern    = regexp.MustCompile(`(?i)token=|password=|-----BEGIN|\x00`)
)

func invalidURL(problem string) error { return errorf(ErrInvalid, "invalid cluster URL: %s", problem) }

func parseURL(text string) (*clusterURL, error) {
	const bytesMax = 32 << 10
	scheme, rest, hasScheme := strings.Cut(strings.TrimSpace(text), "://")
	scheme = strings.ToLower(scheme)
	switch {
	case !hasScheme && addressPattern.MatchString(scheme):
		return nil, invalidURL("it has no scheme: write firn:// before the addresses")
	case !hasScheme && text != "":
		return nil, errorf(errors.ErrUnsupported, "the Go client opens no directory, only a URL such "+
			"as firn://db1,db2,db3: start a server with 'firn serve'")
	case scheme != "firn" && scheme != "firns" && scheme != "firn+unix":
		return nil, invalidURL("it must start with firn://, firns:// or firn+unix://")
	case len(text) > bytesMax:
		return nil, invalidURL("it exceeds the limit of 32768 bytes")
	}
	// A keyspace would make some URLs ambiguous whose password or file has a "/".
	u, err := onlyReading(scheme, rest, false)
	if err != nil {
		if u, err = onlyReading(scheme, rest, true); err != nil {
			return nil, err
		}
	}
	seen := map[string]bool{}
	for _, parameter := range u.parameters {
		if err := u.setParameter(parameter[0], parameter[1]); err != nil {
			return nil, err
		}
		if seen[parameter[0]] {
			return nil, invalidURL("it sets " + parameter[0] + " twice: remove one")
		}
		seen[parameter[0]] = true
	}
	if u.user != "" && u.token != "" {
		return nil, invalidURL("it has both a password and a token: remove one")
	}
	if (u.certFile == "") != (u.keyFile == "") {
		return nil, invalidURL("a client certificate needs both cert and key, which may name one file")
	}
	return u, nil
}

func onlyReading(scheme, rest string, allowsKeyspace bool) (*clusterURL, error) {
	found, err := readURL(scheme, rest, -1, allowsKeyspace)
	for at := range len(rest) {
		if rest[at] != '@' {
			continue
		}
		reading, readingErr := readURL(scheme, rest, at, allowsKeyspace)
		if err == nil && readingErr == nil {
			return nil, invalidURL(`it is ambiguous: inside a password, path or parameter, write "@" as ` +
				`%40 and "?" as %3F`)
		}
		if err != nil {
			found, err = reading, readingErr
		}
	}
	return found, err
}

// readURL takes rest[:at] for the credentials, unless at is negative.
func readURL(scheme, rest string, at int, allowsKeyspace bool) (*clusterURL, error) {
	u := &clusterURL{isUnix: scheme == "firn+unix", hasTLS: scheme == "firns", timeout: 10 * time.Second}
	if at >= 0 {
		credentials := rest[:at]
		if strings.Contains(credentials, ",firn") && strings.Contains(credentials, "://") {
			return nil, invalidURL("it is a list of URLs: write firn://user:password@host1,host2")
		}
		user, password, hasColon := strings.Cut(credentials, ":")
		user = strings.TrimSpace(user)
		if !hasColon || user == "" || strings.ContainsAny(user, "/?[") || secretPattern.MatchString(credentials) {
			return nil, invalidURL(`the part before "@" is not user:password; write any other "@" as %40`)
		}
		u.user, u.password = unescape(user), unescape(password)
	}
	place, query, _ := strings.Cut(rest[at+1:], "?")
	if err := u.setPlace(strings.TrimRight(place, "/ "), allowsKeyspace); err != nil {
		return nil, err
	}
	for _, item := range splitList(query, "&") {
		name, value, hasValue := strings.Cut(item, "=")
		if name = strings.TrimSpace(name); !hasValue || !parameterPattern.MatchString(name) {
			return nil, invalidURL("a parameter is malformed: write ?name=value&name=value")
		}
		u.parameters = append(u.parameters, [2]string{strings.ToLower(name), strings.TrimSpace(value)})
	}
	return u, nil
}

func (u *clusterURL) setPlace(place string, allowsKeyspace bool) error {
	if u.isUnix {
		path := unescape(strings.TrimSpace(place))
		_, afterColon, _ := strings.Cut(place, ":")
		if !strings.HasPrefix(path, "/") || strings.Contains(afterColon, "@") || secretPattern.MatchString(path) {
			return invalidURL("the socket's path is malformed: write firn+unix://[user:password@]/absolute/path")
		}
		u.hosts = []string{path}
		return nil
	}
	if hosts, path, _ := strings.Cut(place, "/"); allowsKeyspace && hosts != "" {
		if u.keyspace = keyspaceName(path); u.keyspace != "" {
			place = hosts
		}
	}
	for i, item := range splitList(place, ",") {
		host := hostAndPort(item)
		if host == "" {
			return invalidURL("address " + strconv.Itoa(i+1) + " is malformed: write host, host:port or " +
				"[IPv6 address]:port; a keyspace follows the last host, as in firn://host1,host2/name, with " +
				"its punctuation percent-encoded")
		}
		if !slices.Contains(u.hosts, host) {
			u.hosts = append(u.hosts, host)
		}
	}
	if len(u.hosts) == 0 {
		return invalidURL("it names no host: write firn://host1,host2")
	}
	return nil
}

func (u *clusterURL) setParameter(name, encoded string) error {
	value := unescape(encoded)
	isValid := true
	switch name {
	case "keyspace":
		if u.keyspace != "" {
			return invalidURL("it names a keyspace twice: remove one")
		}
		if u.keyspace = keyspaceName(encoded); u.keyspace == "" {
			return invalidURL(`the keyspace's name is empty or malformed: percent-encode its punctuation, ` +
				`and separate parameters with "&"`)
		}
	case "timeout":
		if u.timeout, isValid = parseDuration(value); !isValid || u.timeout < time.Millisecond {
			return invalidURL("the timeout is not between 1ms and 365d: use a value like 500ms or 10s")
		}
	case "open_timeout":
		if u.openingTimeout, isValid = parseDuration(value); !isValid {
			return invalidURL("open_timeout is not between 0 and 365d: use a value like 30s")
		}
	case "token":
		if u.token = strings.TrimSpace(value); !tokenPattern.MatchString(u.token) {
			return invalidURL("the token is empty or malformed: get one with 'firn etcd token'")
		}
	case "ca", "cert", "key":
		if !u.hasTLS {
			return invalidURL("ca, cert and key need TLS: write firns://")
		}
		if value == "" || secretPattern.MatchString(value) {
			return invalidURL(name + ` is not a path: name a PEM file, and separate parameters with "&"`)
		}
		*map[string]*string{"ca": &u.caFile, "cert": &u.certFile, "key": &u.keyFile}[name] = value
	case "mirror", "mirror_prefix", "mirror_memory":
		return errorf(errors.ErrUnsupported, "the Go client keeps no mirror: remove %s from the URL", name)
	default:
		return invalidURL("a parameter is unknown: use timeout, open_timeout, keyspace, token, ca, cert or key")
	}
	return nil
}

// hostAndPort adds the default port. It returns "" if the address is malformed.
func hostAndPort(address string) string {
	match := hostPattern.FindStringSubmatch(address)
	if match == nil {
		return ""
	}
	port := defaultPort
	if match[3] != "" {
		number, err := strconv.ParseUint(match[3], 10, 16)
		if err != nil || number == 0 {
			return ""
		}
		port = strconv.FormatUint(number, 10)
	}
	return net.JoinHostPort(match[1]+strings.Replace(match[2], "%25", "%", 1), port)
}

// keyspaceName returns "" for a name with plain punctuation. An open creates its keyspace, and such
// a name is more likely a misplaced secret or address.
func keyspaceName(encoded string) string {
	if !keyspacePattern.MatchString(encoded) {
		return ""
	}
	name, _ := url.PathUnescape(encoded)
	return name
}

// unescape keeps text with a stray "%", which shows that it was never encoded.
func unescape(text string) string {
	if decoded, err := url.PathUnescape(text); err == nil {
		return decoded
	}
	return text
}

func splitList(list, separator string) (items []string) {
	for item := range strings.SplitSeq(list, separator) {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

var (
	termPattern = regexp.MustCompile(`^\s*(\d+\.?\d*|\.\d+)\s*` +
		`(?:(ms|us|µs|ns)|(week|day|hour|hr|minute|min|second|sec)s?|([wdhms]))`)
	durationUnits = map[string]time.Duration{
		"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "ms": time.Millisecond,
		"s": time.Second, "m": time.Minute, "h": time.Hour, "d": 24 * time.Hour, "w": 7 * 24 * time.Hour,
	}
)

// parseDuration also takes what [time.ParseDuration] refuses: seconds without a unit, days, and words.
func parseDuration(text string) (time.Duration, bool) {
	const durationMax = 365 * 24 * time.Hour
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		text += "s"
	}
	var sum float64
	for isFirst := true; isFirst || text != ""; isFirst = false {
		term := termPattern.FindStringSubmatch(text)
		if term == nil {
			return 0, false
		}
		unit := term[2]
		if unit == "" {
			unit = (term[3] + term[4])[:1]
		}
		number, _ := strconv.ParseFloat(term[1], 64)
		sum += number * float64(durationUnits[unit])
		text = text[len(term[0]):]
	}
	return time.Duration(sum), sum <= float64(durationMax)
}
