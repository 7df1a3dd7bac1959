// SPDX-License-Identifier: Apache-2.0
//
// A small CA for development and tests, using EC P-256 keys. Production clusters bring their own
// CA: a node's certificate must name its host and allow both server and client authentication.
//
// Thread-safe. Errors are kIo if OpenSSL fails and kInvalidArgument for unparsable input.
#pragma once

#include <chrono>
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

// Valid for ten years. `name` appears in messages.
Result<PemPair> MakeCertificateAuthority(const std::string& name);

// Covers localhost, 127.0.0.1, ::1 and `hosts` (names or IP addresses). A nonzero `node` restricts
// the certificate to that node.
Result<PemPair> IssueNodeCertificate(const PemPair& authority, NodeId node,
                                     const std::vector<std::string>& hosts, Validity validity = {});
Result<PemPair> IssueClientCertificate(const PemPair& authority, const std::string& name,
                                       Validity validity = {});

}  // namespace firn::net
