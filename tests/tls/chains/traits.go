// SPDX-License-Identifier: Apache-2.0

package main

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	random "math/rand"
	"net"
	"time"
)

// A trait is one way in which a chain departs from a plainly valid one.
type trait struct {
	name  string
	apply func(*plan)
}

func chainTraits() []trait {
	traits := []trait{
		{"no key IDs", func(p *plan) { p.hasKeyIDs = false }},
		{"a twin of the authority", func(p *plan) { p.hasTwin = true }},
		{"a twin of the authority, no key IDs", func(p *plan) { p.hasTwin, p.hasKeyIDs = true, false }},
		{"key encipherment alone", func(p *plan) { p.templates[leaf].KeyUsage = x509.KeyUsageKeyEncipherment }},
		{"namesakes of the root", func(p *plan) { p.namesakes = 5 }},
		{"no key usage", func(p *plan) { p.templates[leaf].KeyUsage = 0 }},
		{"a leaf that is a CA", func(p *plan) { p.templates[leaf].IsCA = true }},
		{"a host as common name", func(p *plan) { p.templates[leaf].Subject.CommonName = "b.y.org" }},
		{"an unknown critical extension", func(p *plan) {
			p.templates[leaf].ExtraExtensions = []pkix.Extension{{Id: []int{1, 2, 3}, Critical: true, Value: []byte{5, 0}}}
		}},
	}
	for _, trusted := range [][]int{{}, {upper}, {issuer}, {leaf}, {root, upper, issuer}, {issuer, root}} {
		traits = append(traits, trait{fmt.Sprint("trusts ", trusted), func(p *plan) { p.trusted = trusted }})
	}
	for _, presented := range [][]int{{}, {issuer}, {upper}, {upper, issuer}, {issuer, upper, root}} {
		traits = append(traits, trait{fmt.Sprint("presents ", presented), func(p *plan) { p.presented = presented }})
	}
	for at := root; at <= leaf; at++ {
		add := func(name string, apply func(*x509.Certificate)) {
			traits = append(traits, trait{fmt.Sprint(at, ": ", name), func(p *plan) { apply(&p.templates[at]) }})
		}
		addCertificateTraits(add)
		if at != leaf {
			addAuthorityTraits(add)
		}
	}
	return traits
}

func addCertificateTraits(add func(string, func(*x509.Certificate))) {
	add("expired", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) })
	add("signed with SHA-1", func(c *x509.Certificate) { c.SignatureAlgorithm = x509.ECDSAWithSHA1 })
	add("not yet valid", func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) })
	for _, usages := range [][]x509.ExtKeyUsage{
		{x509.ExtKeyUsageAny}, {x509.ExtKeyUsageClientAuth}, {x509.ExtKeyUsageServerAuth},
		{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}, {x509.ExtKeyUsageCodeSigning}} {
		add(fmt.Sprint("extended key usages ", usages), func(c *x509.Certificate) { c.ExtKeyUsage = usages })
	}
}

func addAuthorityTraits(add func(string, func(*x509.Certificate))) {
	add("no CA", func(c *x509.Certificate) { c.IsCA, c.MaxPathLen, c.MaxPathLenZero = false, 0, false })
	add("may not sign", func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageDigitalSignature })
	add("no key usage", func(c *x509.Certificate) { c.KeyUsage = 0 })
	add("path length 0", func(c *x509.Certificate) { c.MaxPathLenZero = c.IsCA })
	add("permits the host", func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"x.svc"} })
	add("permits another host", func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"y.svc"} })
	add("excludes the host", func(c *x509.Certificate) { c.ExcludedDNSDomains = []string{"x.svc"} })
}

// Each authority in turn requires a policy, which the certificates below the root may have.
func policyTraits() []trait {
	var traits []trait
	for at := root; at < leaf; at++ {
		for _, skipped := range []byte{0, 2} {
			for _, policies := range [][]string{{"", "", ""}, {"1.2.3", "1.2.3", "1.2.3"},
				{"1.2.3", "1.2.3", "1.2.4"}, {"2.5.29.32.0", "1.2.3", "1.2.3"}, {"1.2.3", "1.2.3", ""}} {
				traits = append(traits, trait{fmt.Sprint(at, ": policy after ", skipped, policies), func(p *plan) {
					p.templates[at].ExtraExtensions = []pkix.Extension{
						{Id: []int{2, 5, 29, 36}, Critical: true, Value: []byte{0x30, 3, 0x80, 1, skipped}}}
					for i, policy := range policies {
						if policy != "" {
							p.templates[upper+i].Policies = []x509.OID{must(x509.ParseOID(policy))}
						}
					}
				}})
			}
		}
	}
	traits = append(traits, oddPolicyTraits()...)
	for seed := range int64(300) {
		traits = append(traits, randomPolicies(seed))
	}
	return append(traits, trait{"a critical constraint on directory names", permitOnly("leaf", true)},
		trait{"a constraint on directory names", permitOnly("leaf", false)})
}

// An authority has an unusual extension, beside a constraint that requires no policy.
func oddPolicyTraits() []trait {
	const policy = "\x30\x04\x06\x02\x2a\x03"
	var traits []trait
	for _, odd := range []struct {
		name  string
		id    int
		value string
	}{
		{"an empty list of policies", 32, "\x30\x00"},
		{"a repeated policy", 32, "\x30\x0c" + policy + policy},
		{"policies that are not in DER", 32, "\x30\x81\x06" + policy},
		{"a malformed qualifier", 32, "\x30\x0a\x30\x08\x06\x02\x2a\x03\x30\x02\x30\x00"},
		{"malformed policies", 32, "\x05\x00"},
		{"malformed policy mappings", 33, "\x05\x00"},
		{"a mapping to any policy", 33, "\x30\x0c\x30\x0a\x06\x02\x2a\x03\x06\x04\x55\x1d\x20\x00"},
		{"a malformed limit on any policy", 54, "\x05\x00"},
	} {
		traits = append(traits, trait{odd.name, func(p *plan) {
			constraint := pkix.Extension{Id: []int{2, 5, 29, 36}, Value: []byte{0x30, 3, 0x80, 1, 9}}
			p.templates[upper].Policies = []x509.OID{must(x509.ParseOID("1.2.3"))}
			p.templates[upper].ExtraExtensions = []pkix.Extension{
				constraint, {Id: []int{2, 5, 29, odd.id}, Value: []byte(odd.value)}}
			p.templates[issuer].ExtraExtensions = []pkix.Extension{constraint}
		}})
	}
	return append(traits, trait{"a root with a repeated policy", func(p *plan) {
		p.templates[root].ExtraExtensions = []pkix.Extension{
			{Id: []int{2, 5, 29, 32}, Value: []byte("\x30\x0c" + policy + policy)}}
	}})
}

// Each certificate below the root has some policies, mappings and limits.
func randomPolicies(seed int64) trait {
	return trait{fmt.Sprint("random policies ", seed), func(p *plan) {
		source := random.New(random.NewSource(seed))
		below := func(limit int) byte { return byte(source.Intn(limit)) }
		for at := upper; at <= leaf; at++ {
			template := &p.templates[at]
			for _, policy := range []string{"1.2.0", "1.2.1", "2.5.29.32.0"} {
				if below(3) > 0 {
					template.Policies = append(template.Policies, must(x509.ParseOID(policy)))
				}
			}
			for _, extension := range []pkix.Extension{
				{Id: []int{2, 5, 29, 33}, Value: []byte{0x30, 10, 0x30, 8, 6, 2, 0x2a, below(2), 6, 2, 0x2a, below(3)}},
				{Id: []int{2, 5, 29, 36}, Value: []byte{0x30, 6, 0x80, 1, below(4), 0x81, 1, below(2)}},
				{Id: []int{2, 5, 29, 54}, Value: []byte{2, 1, below(2)}},
			} {
				if below(3) > 0 {
					template.ExtraExtensions = append(template.ExtraExtensions, extension)
				}
			}
		}
		p.templates[issuer].Subject.CommonName = []string{"issuer", "upper", "UPPER"}[below(3)]
		// Go omits this ID from a self-issued certificate, which OpenSSL then takes for a root.
		p.templates[upper].SubjectKeyId, p.templates[issuer].AuthorityKeyId = []byte{1}, []byte{1}
	}}
}

func permitOnly(commonName string, isCritical bool) func(*plan) {
	value := must(asn1.Marshal(pkix.Name{CommonName: commonName}.ToRDNSequence()))
	for _, tag := range []byte{0xa4, 0x30, 0xa0, 0x30} {
		value = append([]byte{tag, byte(len(value))}, value...)
	}
	return func(p *plan) {
		p.templates[issuer].ExtraExtensions = []pkix.Extension{
			{Id: []int{2, 5, 29, 30}, Critical: isCritical, Value: value}}
	}
}

// Every name of a certificate with every host.
func nameTraits() []trait {
	names := []string{"ab.x.svc", "AB.X.svc", "ab.x.svc.", "*.x.svc", "a*.x.svc", "*b.x.svc", "*.*.svc",
		"ab.*.svc", "*.svc", "a_b.x.svc", "*.0.0.1", "10.0.0.1", "fd00::1"}
	hosts := []string{"ab.x.svc", "Ab.x.SVC", "ab.x.svc.", "x.svc", "c.ab.x.svc", ".x.svc", ".svc", "*.x.svc",
		"a_b.x.svc", "10.0.0.1", "fd00:0::1"}
	var traits []trait
	for _, name := range names {
		for _, host := range hosts {
			traits = append(traits, trait{name + " for " + host, func(p *plan) {
				p.host, p.templates[leaf].DNSNames = host, []string{name}
				if address := net.ParseIP(name); address != nil {
					p.templates[leaf].DNSNames, p.templates[leaf].IPAddresses = nil, []net.IP{address}
				}
			}})
		}
	}
	return append(traits, trait{"the host only as common name", func(p *plan) {
		p.templates[leaf].DNSNames, p.templates[leaf].Subject.CommonName = nil, p.host
	}})
}

func differingTraits() []trait {
	return []trait{
		{"address as a DNS name", func(p *plan) {
			p.host, p.templates[leaf].DNSNames = "10.0.0.1", []string{"10.0.0.1"}
		}},
		{"root without basic constraints", func(p *plan) { p.templates[root].BasicConstraintsValid = false }},
		{"a broken constraint on directory names", permitOnly("other", false)},
		{"110 namesakes of the root", func(p *plan) { p.namesakes = 110 }},
		{"RSA key of 1024 bits", func(p *plan) { p.leafKey = must(rsa.GenerateKey(rand.Reader, 1024)) }},
		{"leaf with its issuer's name and no key IDs", func(p *plan) {
			p.templates[leaf].Subject, p.hasKeyIDs = p.templates[issuer].Subject, false
		}},
	}
}
