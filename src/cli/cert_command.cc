// SPDX-License-Identifier: Apache-2.0
//
// `firn cert dev` creates a private CA and certificates, for quickly trying and testing TLS.
#include <sys/stat.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>
#include <utility>

#include "base/check.h"
#include "cli/commands.h"
#include "env/posix_file_system.h"
#include "rpc/tls/certificates.h"

namespace firn::cli {
namespace {

constexpr const char* kAuthority = "ca";
constexpr const char* kClient = "client";

std::string NodeStem(std::uint64_t node) { return "node-" + std::to_string(node); }

bool IsThere(const std::string& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0;
}

Result<void> MakeDirectory(const std::string& directory) {
  if (::mkdir(directory.c_str(), 0755) != 0 && errno != EEXIST) {
    return Error{errno == ENOENT ? ErrorCode::kNotFound : ErrorCode::kIo,
                 directory + ": " + std::strerror(errno)};
  }
  return {};
}

// Reuses an existing CA, so that the certificates it has signed stay valid.
Result<PemPair> AuthorityIn(const std::string& directory) {
  const std::string stem = directory + "/" + kAuthority;
  if (!IsThere(stem + ".pem") && !IsThere(stem + ".key")) {
    return MakeCertificateAuthority("firn development authority");
  }
  const std::shared_ptr<FileSystem> files = PosixFileSystem();
  PemPair authority;
  FIRN_TRY_ASSIGN(authority.certificate, ReadWholeFile(*files, stem + ".pem"));
  FIRN_TRY_ASSIGN(authority.key, ReadWholeFile(*files, stem + ".key"));
  return authority;
}

using Named = std::pair<std::string, PemPair>;  // STEM of STEM.pem and STEM.key.

// Issues all certificates before writing any, because a partial set is useless.
Result<std::vector<Named>> IssueMissing(const CertificateRequest& request,
                                        const PemPair& authority) {
  const std::string in = request.directory + "/";
  std::vector<Named> issued;
  if (!IsThere(in + kAuthority + ".pem")) {
    issued.emplace_back(kAuthority, authority);
  }
  if (!IsThere(in + kClient + ".pem")) {
    FIRN_TRY_ASSIGN(PemPair client, IssueClientCertificate(authority, "firn client"));
    issued.emplace_back(kClient, std::move(client));
  }
  for (std::uint64_t node = 1; node <= request.nodes; ++node) {
    if (!IsThere(in + NodeStem(node) + ".pem")) {
      FIRN_TRY_ASSIGN(PemPair pair, IssueNodeCertificate(authority, kAnyNode, request.hosts));
      issued.emplace_back(NodeStem(node), std::move(pair));
    }
  }
  return issued;
}

// Returns the stems of the new files.
Result<std::vector<std::string>> MakeMissing(const CertificateRequest& request) {
  FIRN_TRY(MakeDirectory(request.directory));
  FIRN_TRY_ASSIGN(const PemPair authority, AuthorityIn(request.directory));
  FIRN_TRY_ASSIGN(const std::vector<Named> issued, IssueMissing(request, authority));
  std::vector<std::string> stems;
  for (const auto& [stem, pair] : issued) {
    FIRN_TRY(WritePem(request.directory + "/" + stem, pair));
    stems.push_back(stem);
  }
  if (stems.empty()) {
    return Error{ErrorCode::kAlreadyExists,
                 request.directory + " has certificates for " + std::to_string(request.nodes) +
                     " nodes, and none is overwritten: ask for more --nodes, or delete what is to "
                     "be made anew"};
  }
  return stems;
}

}  // namespace

int MakeDevelopmentCertificates(const CertificateRequest& request) {
  const Result<std::vector<std::string>> made = MakeMissing(request);
  if (!made) {
    return Fail("cert dev", made.error());
  }
  std::string names;
  for (const std::string& stem : *made) {
    names += (names.empty() ? "" : ", ") + stem;
  }
  const char* in = request.directory.c_str();
  std::printf(
      "%s: made %s, each .pem and .key\n\n"
      "A node shows its certificate to clients and to other nodes, whatever number it gets:\n"
      "  firn serve --tls-certificate %s/node-1.pem --tls-key %s/node-1.key \\\n"
      "    --peer-tls-certificate %s/node-1.pem --peer-tls-key %s/node-1.key --peer-tls-ca "
      "%s/ca.pem\n"
      "A client holds what it is shown against the authority:\n"
      "  firn status --tls-ca %s/ca.pem\n"
      "More nodes later: the same command with a higher --nodes, and the --host they are on.\n\n"
      "Whoever has ca.key can make any node: keep it, and no server needs it. For development; in\n"
      "production use an authority of your own, whose certificates name the hosts of the nodes.\n",
      in, names.c_str(), in, in, in, in, in, in);
  return kOk;
}

}  // namespace firn::cli
