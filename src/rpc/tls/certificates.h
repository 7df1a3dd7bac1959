// SPDX-License-Identifier: Apache-2.0
//
// A small certificate authority for development and tests: one key that signs a certificate for
// each node and one for clients. All keys are EC P-256. In production certificates come from an
// authority of its own; what Firn asks of them is that a node's names the host of its address
// (certificates.h) and may be used for both sides of TLS.
//
// Pure but for WritePem. Thread-safe. An Error means that OpenSSL failed (kIo) or was given what it
// cannot read (kInvalidArgument).
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "raft/types.h"

namespace firn {

// --- Certificates.

// A certificate and the key it is for, as PEM.
struct PemPair {
  std::string certificate;
  std::string key;
};

// For how long a certificate is good; it begins an hour ago, since clocks differ.
struct Validity {
  std::chrono::hours hours{24 * 825};
};

// Good for ten years. `name` is shown in messages.
Result<PemPair> MakeCertificateAuthority(const std::string& name);

// For localhost, 127.0.0.1, ::1 and the hosts given, which are names or addresses. With a number it
// is good for that node alone.
Result<PemPair> IssueNodeCertificate(const PemPair& authority, NodeId node,
                                     const std::vector<std::string>& hosts, Validity validity = {});
Result<PemPair> IssueClientCertificate(const PemPair& authority, const std::string& name,
                                       Validity validity = {});

// Whether they are a certificate, or a chain that begins with one, and its key.
bool BelongTogether(const PemPair& pair);

// Writes STEM.pem and STEM.key, the key so that only its owner can read it. kAlreadyExists when
// either is there; then nothing is changed.
Result<void> WritePem(const std::string& stem, const PemPair& pair);

}  // namespace firn

// --- Certified signature.
//
// A signature by the key of a certificate, sent with its chain: who knows the authority alone can
// tell who signed. Pure. Thread-safe.

struct x509_st;  // OpenSSL's X509.

namespace firn {

struct CertifiedSignature {
  std::vector<std::string> chain;  // DER, the signer's certificate first.
  std::string signature;
};

// `signer` holds the certificate, behind it those between it and the authority. kInvalidArgument
// when the two do not belong together.
Result<CertifiedSignature> SignWithCertificate(const PemPair& signer, std::string_view message);

// The signer's certificate. kInvalidArgument says why it does not count: an authority other than
// those of the PEM text, a wrong signature, a certificate that is too old or not for clients.
Result<std::shared_ptr<const x509_st>> CheckSignature(const std::string& authorities,
                                                      const CertifiedSignature& signed_message,
                                                      std::string_view message);

}  // namespace firn

// --- Node name.
//
// How a certificate names a node: by the host where its peers reach it, among its alternative
// names, so that it can be made before the cluster has given the node a number. One that has the
// URI `firn:node:ID` as well is good for that node alone, wherever it is; with `firn:node:*` for
// any node anywhere, which is for development.

struct x509_st;  // OpenSSL's X509.

namespace firn {

// Whoever holds a certificate for it can be any node.
inline constexpr NodeId kAnyNode{UINT64_MAX};

// "firn:node:3"
std::string NodeUri(NodeId node);

// Whether it is the certificate of any node, by a number or as one at "host:port".
bool IsOfNode(const x509_st& certificate, const std::string& address);

// Whether the certificate, which may come from anybody, is that of this node at "host:port". Says
// nothing about who signed it.
bool NamesNode(const x509_st& certificate, NodeId node, const std::string& address);

}  // namespace firn

namespace firn::server {

// --- Tls files.
//
// Where the certificates of one side of a connection are, and what is asked of the other side.

enum class ClientCertificates : std::uint8_t {
  kIgnored,
  kOptional,  // Checked if there is one.
  kRequired,
};

// Files in PEM.
struct TlsFiles {
  std::string certificate{};  // Empty: no TLS.
  std::string key{};
  std::string authority{};  // Who signs the other side's certificate.

  bool is_on() const { return !certificate.empty(); }
};

}  // namespace firn::server
