// SPDX-License-Identifier: Apache-2.0

// Writes certificate chains into the folder that is its argument, and prints Go's verdict on each.
package main

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	random "math/rand"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const mixedCases = 400

// The certificates of a chain, from its root.
const (
	root = iota
	upper
	issuer
	leaf
)

// A plan describes a chain, who trusts what of it, and the host that it is asked to name.
type plan struct {
	templates [4]x509.Certificate
	leafKey   crypto.Signer
	namesakes int // Presented authorities that share the name of the root, and precede the others.
	trusted   []int
	presented []int // After the leaf.
	hasTwin   bool  // Another authority with the name of the first trusted one precedes it.
	hasKeyIDs bool
	host      string
	malformed bool // Go cannot parse one of the certificates, which ends a handshake.
}

type verdict struct {
	Folder, Role, Host string
	Traits             []string
	Go                 bool
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func newKey() crypto.Signer { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

func validPlan() *plan {
	p := &plan{leafKey: newKey(), trusted: []int{root}, presented: []int{issuer, upper},
		hasKeyIDs: true, host: "a.x.svc"}
	for i, name := range []string{"root", "upper", "issuer", "leaf"} {
		p.templates[i] = x509.Certificate{
			SerialNumber: big.NewInt(int64(i + 1)), Subject: pkix.Name{CommonName: name},
			NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(48 * time.Hour),
			BasicConstraintsValid: true, IsCA: i != leaf, KeyUsage: x509.KeyUsageCertSign}
	}
	p.templates[leaf].KeyUsage = x509.KeyUsageDigitalSignature
	p.templates[leaf].DNSNames = []string{p.host}
	return p
}

func (p *plan) sign(template, parent x509.Certificate, key, parentKey crypto.Signer) *x509.Certificate {
	parent.PublicKey = nil
	if !p.hasKeyIDs {
		parent.SubjectKeyId = nil
	}
	der := must(x509.CreateCertificate(rand.Reader, &template, &parent, key.Public(), parentKey))
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		p.malformed, template.Raw = true, der
		return &template
	}
	return parsed
}

// Returns the trusted certificates, and the presented ones from the leaf on.
func (p *plan) issue() (trusted, presented []*x509.Certificate) {
	keys := []crypto.Signer{newKey(), newKey(), newKey(), p.leafKey}
	chain := []*x509.Certificate{p.sign(p.templates[root], p.templates[root], keys[root], keys[root])}
	for i := upper; i <= leaf; i++ {
		chain = append(chain, p.sign(p.templates[i], *chain[i-1], keys[i], keys[i-1]))
	}
	if p.hasTwin || len(p.trusted) == 0 {
		twin, key := validPlan().templates[root], newKey()
		if len(p.trusted) > 0 {
			twin.Subject = p.templates[p.trusted[0]].Subject
		}
		trusted = append(trusted, p.sign(twin, twin, key, key))
	}
	for _, i := range p.trusted {
		trusted = append(trusted, chain[i])
	}
	for _, i := range append([]int{leaf}, p.presented...) {
		presented = append(presented, chain[i])
	}
	for range p.namesakes {
		key := newKey()
		presented = slices.Insert(presented, 1, p.sign(p.templates[root], p.templates[root], key, key))
	}
	return trusted, presented
}

func write(folder string, key crypto.Signer, trusted, presented []*x509.Certificate) {
	files := map[string][]byte{"key.pem": pem.EncodeToMemory(
		&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))})}
	for name, certificates := range map[string][]*x509.Certificate{"ca.pem": trusted, "chain.pem": presented} {
		for _, each := range certificates {
			files[name] = append(files[name], pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: each.Raw})...)
		}
	}
	check(os.Mkdir(folder, 0o700))
	for name, content := range files {
		check(os.WriteFile(filepath.Join(folder, name), content, 0o600))
	}
}

func poolOf(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, each := range certificates {
		pool.AddCert(each)
	}
	return pool
}

// Writes the chain with these traits, and prints the verdict for both roles.
func judge(folder string, traits []trait) {
	p := validPlan()
	var names []string
	for _, each := range traits {
		each.apply(p)
		names = append(names, each.name)
	}
	trusted, presented := p.issue()
	write(filepath.Join(os.Args[1], folder), p.leafKey, trusted, presented)
	for role, usage := range map[string]x509.ExtKeyUsage{
		"client": x509.ExtKeyUsageClientAuth, "server": x509.ExtKeyUsageServerAuth} {
		_, err := presented[0].Verify(x509.VerifyOptions{DNSName: p.host, Roots: poolOf(trusted),
			Intermediates: poolOf(presented[1:]), KeyUsages: []x509.ExtKeyUsage{usage}})
		check(json.NewEncoder(os.Stdout).Encode(verdict{folder, role, p.host, names, err == nil && !p.malformed}))
	}
}

func main() {
	judge("own", []trait{{"valid", func(*plan) {}}})
	mixable := chainTraits()
	for i, each := range slices.Concat(mixable, nameTraits(), policyTraits(), differingTraits()) {
		judge(fmt.Sprint("single", i), []trait{each})
	}
	source := random.New(random.NewSource(1))
	for i := range mixedCases {
		var traits []trait
		for range 2 + source.Intn(2) {
			traits = append(traits, mixable[source.Intn(len(mixable))])
		}
		judge(fmt.Sprint("mixed", i), traits)
	}
}
