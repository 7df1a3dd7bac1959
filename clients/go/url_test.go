// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"
)

// readShared returns a file of Firn's repository that other clients' tests use too.
func readShared(t *testing.T, path string) string {
	const root = "../.."
	if _, err := os.Stat(filepath.Join(root, "proto/firn")); err != nil {
		t.Skip("the module is not in Firn's repository")
	}
	text, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// These are the cases of src/client/database/cluster_url_test.cc.
func TestURLIsReadAsByTheOtherLibraries(t *testing.T) {
	a, ab := []string{"a:7101"}, []string{"a:7101", "b:2"}
	cases := map[string]clusterURL{
		" FIRN://a, b_2.example:80 ,[::1],[fe80::1%25eth0]:2,a:7101,/\n": {
			hosts: []string{"a:7101", "b_2.example:80", "[::1]:7101", "[fe80::1%eth0]:2"}},
		"firn+unix:///run/user@1/a b%3F/?timeout=1s": {hosts: []string{"/run/user@1/a b?"}, isUnix: true, timeout: time.Second},
		"firn+unix:///a%2541":                        {hosts: []string{"/a%41"}, isUnix: true},
		"firn://[fe80::1%2512]":                      {hosts: []string{"[fe80::1%12]:7101"}},
		"firns://a:1/?timeout=2.5 & token=a+b==&ca=users/a@b/ca&cert=c%26&key=k&": {hosts: []string{"a:1"}, hasTLS: true,
			timeout: 2500 * time.Millisecond, token: "a+b==", caFile: "users/a@b/ca", certFile: "c&", keyFile: "k"},
		"firn://a:1?token=ann@example.org": {hosts: []string{"a:1"}, token: "ann@example.org"},
		"firn://ann:%40%25+@a":             {hosts: a, user: "ann", password: "@%+"},
		"firn://a?open_timeout=1m30s":      {hosts: a, openingTimeout: 90 * time.Second},

		"firn://a,b:2/search":                           {hosts: ab, keyspace: "search"},
		"firn://a,b:2/search/?timeout=1s":               {hosts: ab, keyspace: "search", timeout: time.Second},
		"firn://a,b:2/?keyspace=search":                 {hosts: ab, keyspace: "search"},
		"firn://ann:1/2@a,b:2/search":                   {hosts: ab, keyspace: "search", user: "ann", password: "1/2"},
		"firn://a,b:2/%73earch?token=ann@example.org:x": {hosts: ab, keyspace: "search", token: "ann@example.org:x"},
		"firn://[::1]/B%C3%BCcher%2F%00-ü":              {hosts: []string{"[::1]:7101"}, keyspace: "Bücher/\x00-ü"},
		"firn+unix:///run/s?keyspace=a%26b":             {hosts: []string{"/run/s"}, isUnix: true, keyspace: "a&b"},
		"firn+unix:///run/s":                            {hosts: []string{"/run/s"}, isUnix: true},
		"firn://ann:1/x?a=b@c":                          {hosts: []string{"c:7101"}, user: "ann", password: "1/x?a=b"},
		"firns://a:1?ca=ann@b/ca":                       {hosts: []string{"a:1"}, hasTLS: true, caFile: "ann@b/ca"},
	}
	for _, password := range []string{"p@ss", "a/b?c#d", "@", "1/2", "1?2", "a?b=c&d", "x@y/z", " :, ", "100%", ""} {
		const user = "ann@example.org"
		encoded := strings.ReplaceAll(url.QueryEscape(password), "+", "%20")
		cases["firn://"+user+":"+password+"@a,b:2"] = clusterURL{hosts: ab, user: user, password: password}
		cases["firn://"+user+":"+password+"@a/?timeout=1s"] = clusterURL{hosts: a, user: user, password: password, timeout: time.Second}
		cases["firn://ann:"+encoded+"@a/b"] = clusterURL{hosts: a, user: "ann", password: password, keyspace: "b"}
		cases["firn+unix://ann:"+password+"@/s"] = clusterURL{hosts: []string{"/s"}, isUnix: true, user: "ann", password: password}
	}
	for text, want := range cases {
		got, err := parseURL(text)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		if want.parameters = got.parameters; want.timeout == 0 {
			want.timeout = 10 * time.Second
		}
		if !reflect.DeepEqual(*got, want) {
			t.Errorf("%q is read as %+v, want %+v", text, *got, want)
		}
	}
}

// In those URLs, "zq" stands for a secret.
func TestURLsThatTheOtherLibrariesRefuseAreRefusedWithoutAQuote(t *testing.T) {
	_, list, _ := strings.Cut(readShared(t, "src/client/database/cluster_url_test.cc"), "RefusesMistakesWithoutQuotingThem")
	list, _, _ = strings.Cut(list, "}) {")
	urls := regexp.MustCompile(`"(.*)"`).FindAllStringSubmatch(list, -1)
	if len(urls) < 49 {
		t.Fatalf("only %d URLs were found: has the C++ test changed its form?", len(urls))
	}
	for _, match := range urls {
		if _, err := parseURL(match[1]); !errors.Is(err, ErrInvalid) || strings.Contains(err.Error(), "zq") {
			t.Errorf("%q: %v", match[1], err)
		}
	}
}

func TestDirectoriesAndMirrorsAreUnsupported(t *testing.T) {
	for text, hint := range map[string]string{
		"data/zq": "firn serve", "firn://a/b?mirror=1.5": "no mirror",
		"firn://a?mirror_prefix=zq": "no mirror", "firn://a?mirror_memory=4MiB": "no mirror",
	} {
		_, err := parseURL(text)
		if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), hint) || strings.Contains(err.Error(), "zq") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestTimeoutTakesUnitsAndWords(t *testing.T) {
	const refused = 0
	for text, want := range map[string]time.Duration{
		"1ms": time.Millisecond, ".5": 500 * time.Millisecond, "1h 30min": 90 * time.Minute, "2 seconds": 2 * time.Second,
		"1w1d": 8 * 24 * time.Hour, "365d": 365 * 24 * time.Hour,
		"366d": refused, "1us": refused, "-1": refused, "": refused, "1s1": refused, "NaN": refused, "1e3": refused,
	} {
		u, err := parseURL("firn://a?timeout=" + text)
		if (err != nil) != (want == refused) || (err == nil && u.timeout != want) {
			t.Errorf("%q gives %+v and %v, want %v", text, u, err, want)
		}
	}
}

func FuzzURLErrorQuotesNothing(f *testing.F) {
	f.Add("firns://ann:zq@a,[::1]:2/zq?timeout=1s&ca=zq")
	f.Add("firn+unix:///zq?token=zq&token=zq")
	f.Fuzz(func(t *testing.T, text string) {
		if u, err := parseURL(text); (err != nil && strings.Contains(err.Error(), "zq")) || (err == nil && len(u.hosts) == 0) {
			t.Errorf("%q gives %+v and %v", text, u, err)
		}
	})
}
