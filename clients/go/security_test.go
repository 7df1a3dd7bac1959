// SPDX-License-Identifier: Apache-2.0

package firn_test

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"firn.example/firn"
	"firn.example/firn/firntest"
)

// runFirn returns the command's standard output.
func runFirn(t *testing.T, folder, input string, arguments ...string) string {
	t.Helper()
	command := exec.Command(cmp.Or(os.Getenv("FIRN_PROGRAM"), "firn"), arguments...)
	var log strings.Builder
	command.Dir, command.Stdin, command.Stderr, command.Env = folder, strings.NewReader(input), &log, []string{}
	output, err := command.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", command, err, &log)
	}
	return strings.TrimSpace(string(output))
}

// startWithTLS returns the server's address, and the folder of its certificates.
func startWithTLS(t *testing.T, arguments ...string) (address, certs string) {
	folder := t.TempDir()
	runFirn(t, folder, "", "cert", "dev", "--nodes", "1")
	certs = folder + "/certs/"
	url := firntest.Start(t, append(arguments, "--tls-certificate", certs+"node-1.pem", "--tls-key", certs+"node-1.key",
		"--tls-client-ca", certs+"ca.pem")...)
	return strings.TrimPrefix(url, "firn://"), certs
}

func TestOpenSaysWhatIsWrongWithTheSchemeOrPort(t *testing.T) {
	t.Parallel()
	plain := strings.TrimPrefix(firntest.Start(t), "firn://")
	secure, certs := startWithTLS(t, "--tls-client-certificates", "required")
	web := httptest.NewServer(nil)
	defer web.Close()
	ca := "?ca=" + certs + "ca.pem"
	must(t, open(t, "firns://"+secure+ca+"&cert="+certs+"node-1.pem&key="+certs+"node-1.key").Put(t.Context(), "key", nil))
	for url, hint := range map[string]string{
		"firns://" + plain:                       "write firn://",
		"firn://" + secure:                       "write firns://",
		"firns://" + secure:                      "check the host's name, and ca",
		"firns://" + secure + ca:                 "cert and key",
		"firns://" + secure + ca + ".missing":    "cannot read the URL's ca",
		"firn://" + web.Listener.Addr().String(): "port",
	} {
		if err := errorOf(firn.Open(t.Context(), url)); err == nil || !strings.Contains(err.Error(), hint) {
			t.Errorf("%s: the error is %v, want one with %q", url, err, hint)
		} else {
			t.Log(err)
		}
	}
}

func TestPEMFilesMayHaveAByteOrderMark(t *testing.T) {
	t.Parallel()
	address, certs := startWithTLS(t, "--tls-client-certificates", "required")
	for _, saver := range []encoding.Encoding{unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)} {
		folder := t.TempDir() + "/"
		for _, name := range []string{"ca.pem", "node-1.pem", "node-1.key"} {
			text, err := os.ReadFile(certs + name)
			must(t, err)
			saved, err := saver.NewEncoder().Bytes(text)
			must(t, err)
			must(t, os.WriteFile(folder+name, saved, 0o600))
		}
		url := "firns://" + address + "?ca=" + folder + "ca.pem&cert=" + folder + "node-1.pem&key=" + folder + "node-1.key"
		must(t, open(t, url).Put(t.Context(), "key", nil))
	}
}

func TestTLSConfigSuppliesTheAuthorityAndTheName(t *testing.T) {
	t.Parallel()
	address, certs := startWithTLS(t, "--tls-client-certificates", "optional")
	authority, err := os.ReadFile(certs + "ca.pem")
	must(t, err)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(authority)
	open(t, "firns://"+address, firn.TLSConfig(&tls.Config{RootCAs: pool}))
	open(t, "firns://"+address, firn.TLSConfig(&tls.Config{RootCAs: pool, ServerName: "localhost"}))
	_, err = firn.Open(t.Context(), "firns://"+address, firn.TLSConfig(&tls.Config{RootCAs: pool, ServerName: "other.example"}))
	wantError(t, err, firn.ErrInvalid, "other.example")
	wantError(t, errorOf(firn.Open(t.Context(), "firn://"+address, firn.TLSConfig(&tls.Config{}))), firn.ErrInvalid, "firns://")
}

func TestUserLogsInOnceUsersAreEnabled(t *testing.T) {
	t.Parallel()
	address, ctx := strings.TrimPrefix(firntest.Start(t, "--etcd-listen", "127.0.0.1:0"), "firn://"), t.Context()
	db := open(t, "firn://ann:p@ss/word@"+address)
	for _, command := range []string{"user add root --no-password", "user grant root root", "role add app",
		"role grant app readwrite --prefix app/", "user add ann", "user grant ann app", "auth enable"} {
		runFirn(t, "", "p@ss/word\n", append(strings.Fields(command), "--endpoints", address)...)
	}
	must(t, db.Put(ctx, "app/key", []byte("value")))
	wantError(t, db.Put(ctx, "other", nil), firn.ErrPermission, "ann")
	token := runFirn(t, "", "p@ss/word\n", "etcd", "token", "--user", "ann", "--endpoints", address)
	wantValue(t, open(t, "firn://"+address+"?token="+token), "app/key", "value")
	wantError(t, errorOf(firn.Open(ctx, "firn://"+address)), firn.ErrPermission, "user:password@")
	wantError(t, errorOf(firn.Open(ctx, "firn://ann:wrong@"+address)), firn.ErrPermission)
}
