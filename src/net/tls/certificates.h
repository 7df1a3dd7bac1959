// SPDX-License-Identifier: Apache-2.0
//
// Issues certificates, signs messages with them, and matches them to nodes.
//
// Thread-safe, and only WritePem has side effects. Errors are kIo if OpenSSL fails and
// kInvalidArgument for unparsable input.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "raft/types.h"

struct ssl_ctx_st;  // OpenSSL's SSL_CTX.
struct x509_st;     // OpenSSL's X509.

namespace firn {

// --- Issuing certificates.
//
// A small CA for development and tests, using EC P-256 keys. Production clusters bring their own
// CA: a node's certificate must name its host and allow both server and client authentication.

// A certificate and its private key, in PEM.
struct PemPair {
  std::string certificate;
  std::string key;
};

// A certificate's lifetime. Its start is backdated an hour to allow for clock skew.
struct Validity {
  std::chrono::hours hours{24 * 825};
};

// Valid for ten years. `name` appears in messages.
Result<PemPair> MakeCertificateAuthority(const std::string& name);

// Covers localhost, 127.0.0.1, ::1 and `hosts` (names or IP addresses). A nonzero `node` restricts
// the certificate to that node.
Result<PemPair> IssueNodeCertificate(const PemPair& authority, NodeId node,
                                     const std::vector<std::string>& hosts, Validity validity = {});
Result<PemPair> IssueClientCertificate(const PemPair& authority, const std::string& name,
                                       Validity validity = {});

// Whether the key matches the certificate, or the first one in a chain.
bool KeyMatchesCertificate(const PemPair& pair);

// Writes STEM.pem and the owner-only STEM.key. If either exists, returns kAlreadyExists and changes
// nothing.
Result<void> WritePem(const std::string& stem, const PemPair& pair);

// --- Node identity.
//
// A certificate identifies a node by its peer host in the subject alternative names, so it can be
// issued before the node has an ID. With the URI `firn:node:ID`, it is valid only for that node, on
// any host. `firn:node:*` matches every node and is meant for development.

// A certificate for this ID can act as any node.
inline constexpr NodeId kAnyNode{UINT64_MAX};

// "firn:node:3"
std::string NodeUri(NodeId node);

// Whether the certificate has any node URI or names the host in "host:port".
bool IsNodeCertificate(const x509_st& certificate, const std::string& address);

// Whether the untrusted certificate names this node at "host:port". Does not check its issuer.
bool NamesNode(const x509_st& certificate, NodeId node, const std::string& address);

}  // namespace firn

namespace firn::server {

// --- TLS configuration.

enum class ClientCertificates : std::uint8_t {
  kIgnored,
  kOptional,  // Verified if presented.
  kRequired,
};

enum class TlsVersion : std::uint8_t { k12, k13 };

// Restricts connections beyond what the CA does. Lists are comma-separated; empty allows all.
struct TlsPolicy {
  TlsVersion version_min = TlsVersion::k12;
  TlsVersion version_max = TlsVersion::k13;
  std::string ciphers{};        // IANA names. They apply to TLS 1.2 only.
  std::string crl{};            // Path to a revocation list in PEM or DER, read at every handshake.
  std::string allowed_names{};  // Common names.
  std::string allowed_hosts{};  // Subject alternative names.
  bool names_users = true;      // Whether a client's common name authenticates it as that user.
  bool trusts_any_issuer = false;  // Encrypts without authenticating the remote side.
};

// Copies the policy into the context, whose minimum version it never lowers. Fails for an unknown
// cipher suite, an empty version range or an unreadable revocation list.
Result<void> ApplyTlsPolicy(ssl_ctx_st& context, const TlsPolicy& policy);
// Null unless a policy was applied.
const TlsPolicy* TlsPolicyOf(const ssl_ctx_st& context);

// Empty if there is none, or if it has an embedded NUL, which could impersonate another name.
std::string CommonNameOf(const x509_st& certificate);

// Splits a list, trims its items and drops the empty ones.
std::vector<std::string> ListItems(std::string_view list, char separator = ',');

// Paths to PEM files.
struct TlsFiles {
  std::string certificate{};  // Empty: no TLS.
  std::string key{};
  std::string authority{};  // The CA that verifies the remote side.
  TlsPolicy policy{};

  bool is_on() const { return !certificate.empty(); }
};

}  // namespace firn::server

namespace firn {

// --- Certified signature.
//
// A signature with its certificate chain, so a verifier needs only the CA to identify the signer.

struct CertifiedSignature {
  std::vector<std::string> chain;  // DER, the signer's certificate first.
  std::string signature;
};

// `signer.certificate` is the leaf followed by any intermediates. Fails with kInvalidArgument if
// the key does not match.
Result<CertifiedSignature> SignWithCertificate(const PemPair& signer, std::string_view message);

// Verifies against the PEM `authorities` and returns the signer's certificate. Fails with
// kInvalidArgument for an untrusted CA, a bad signature, an expired or non-client certificate, or
// one that `policy` rejects. The issuer is always checked.
Result<std::shared_ptr<const x509_st>> CheckSignature(const std::string& authorities,
                                                      const CertifiedSignature& signed_message,
                                                      std::string_view message,
                                                      const server::TlsPolicy& policy = {});

}  // namespace firn
