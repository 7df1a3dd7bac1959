// SPDX-License-Identifier: Apache-2.0
//
// Issues and renews certificates, for `firn cert` and for tests. New certificates have EC P-256
// keys.
//
// Thread-safe. Errors are kIo if OpenSSL fails and kInvalidArgument for unparsable input.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "base/node_id.h"
#include "firn/result.h"
#include "net/tls/pem_pair.h"

namespace firn::net {

// A certificate's lifetime. Its start is backdated an hour to allow for clock skew.
struct Validity {
  std::chrono::hours hours{24 * 825};
};

// `name` appears in messages.
Result<PemPair> MakeCertificateAuthority(const std::string& name,
                                         Validity validity = {.hours = std::chrono::days(3652)});

struct UnlockedAuthority {
  // One certificate and its unencrypted key: the `authority` of the functions below.
  PemPair signer;
  // PEM that belongs after an issued certificate. Empty if the signer is a root.
  std::string intermediates;
  std::chrono::seconds expiry{};  // The first among the signer and its issuers.
};
// `files.certificate` may hold several certificates, and the key chooses the signer among them.
// OpenSSL asks on the terminal for the password of an encrypted key.
Result<UnlockedAuthority> UnlockAuthority(const PemPair& files);

// For a node's client and peer ports. Covers only `hosts`: IP addresses, and names that may start
// with a wildcard.
Result<PemPair> IssueHostCertificate(const PemPair& authority,
                                     const std::vector<std::string>& hosts, Validity validity);
// For a server that is no member, such as a load balancer. It lacks the usage clientAuth, so peer
// ports refuse it, and it can sign no request to join.
Result<PemPair> IssueServerCertificate(const PemPair& authority,
                                       const std::vector<std::string>& hosts, Validity validity);
// For development: also covers localhost, 127.0.0.1 and ::1. A nonzero `node` restricts the
// certificate to that node.
Result<PemPair> IssueNodeCertificate(const PemPair& authority, NodeId node,
                                     const std::vector<std::string>& hosts, Validity validity = {});
Result<PemPair> IssueClientCertificate(const PemPair& authority, const std::string& name,
                                       Validity validity = {});

enum class RenewedKey : std::uint8_t { kSame, kNew };

// Issues the first certificate in `pem` again, with its subject and extensions. The caller checks
// who issued it. The result has a key only if that is new, and it is then of the old one's kind.
Result<PemPair> RenewCertificate(const PemPair& authority, const std::string& pem,
                                 Validity validity, RenewedKey key);

}  // namespace firn::net
