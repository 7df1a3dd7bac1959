// SPDX-License-Identifier: Apache-2.0
//
// `firn cert dev` creates a private CA and certificates, for quickly trying and testing TLS.
#include <sys/stat.h>

#include <cerrno>
#include <cstdio>
#include <memory>
#include <utility>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/command_output.h"
#include "cli/common/path_kind.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"
#include "net/tls/certificate_authority.h"
#include "net/tls/certificate_names.h"

namespace firn::cli {
namespace {

bool Exists(const std::string& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0;
}

// Reuses an existing CA, so that the certificates it has signed stay valid.
Result<net::PemPair> LoadOrCreateCa(const std::string& directory) {
  const std::string stem = directory + "/ca";
  if (!Exists(stem + ".pem") && !Exists(stem + ".key")) {
    return net::MakeCertificateAuthority("firn development authority");
  }
  const std::shared_ptr<FileSystem> files = PosixFileSystem();
  net::PemPair authority;
  FIRN_TRY_ASSIGN(authority.certificate, ReadWholeFile(*files, stem + ".pem"));
  FIRN_TRY_ASSIGN(authority.key, ReadWholeFile(*files, stem + ".key"));
  return authority;
}

// Writes both files before it names either, so that a full disk leaves no half of a pair.
Result<void> SavePemPair(const std::string& stem, const net::PemPair& pair) {
  if (Exists(stem + ".key")) {
    return Error{ErrorCode::kAlreadyExists,
                 stem + ".key has no certificate; delete it to reissue both"};
  }
  FIRN_TRY_ASSIGN(CommandOutput certificate, CommandOutput::Open(stem + ".pem", {}));
  FIRN_TRY(certificate.Append(pair.certificate));
  FIRN_TRY(CommandOutput::WriteWhole(stem + ".key", pair.key, {.creation = {.mode = 0600}}));
  return certificate.Finish();
}

// Creates the missing NAME.pem and NAME.key files, and returns a list of their names.
Result<std::string> IssueMissing(const std::string& directory, std::uint64_t nodes,
                                 const std::vector<std::string>& hosts) {
  FIRN_TRY(RejectOtherProducts(directory));
  FIRN_TRY_ASSIGN(const net::PemPair authority, LoadOrCreateCa(directory));
  // Issue all certificates before writing any, because a partial set is useless.
  std::vector<std::pair<std::string, net::PemPair>> issued;
  if (!Exists(directory + "/ca.pem")) {
    issued.emplace_back("ca", authority);
  }
  if (!Exists(directory + "/client.pem")) {
    FIRN_TRY_ASSIGN(net::PemPair pair, net::IssueClientCertificate(authority, "firn client"));
    issued.emplace_back("client", std::move(pair));
  }
  for (std::uint64_t id = 1; id <= nodes; ++id) {
    const std::string name = "node-" + std::to_string(id);
    if (!Exists(JoinPath(directory, name + ".pem"))) {
      FIRN_TRY_ASSIGN(net::PemPair pair,
                      net::IssueNodeCertificate(authority, net::kAnyNode, hosts));
      issued.emplace_back(name, std::move(pair));
    }
  }
  if (issued.empty()) {
    return Error{
        ErrorCode::kAlreadyExists,
        directory + " already has all certificates; raise --nodes, or delete those to reissue"};
  }
  if (::mkdir(directory.c_str(), 0755) != 0 && errno != EEXIST) {
    return posix::SystemError("create", directory, errno);
  }
  std::string names;
  for (const auto& [name, pair] : issued) {
    FIRN_TRY(SavePemPair(JoinPath(directory, name), pair));
    names += (names.empty() ? "" : ", ") + name;
  }
  return names;
}

}  // namespace

void AddCertCommand(const Command& firn) {
  const Command cert = firn.Add("cert", "Generate TLS certificates", R"(Examples:
  firn cert dev                                     for five nodes on this machine, in ./certs
  firn cert dev --directory tls --nodes 3 --host db1.example.org --host 10.0.0.7

Node and client certificates are valid for 825 days, the CA for ten years.
Existing files are kept.)");
  const Command dev = cert.Add("dev", "Create a development CA with node and client certificates");
  const auto& directory = dev.Option<std::string>("--directory", "Output directory", "certs");
  const auto& nodes =
      dev.Option<std::uint64_t>("--nodes", "Number of node certificates", 5, InRange(1U, 1000U));
  const auto& hosts = dev.Option<std::vector<std::string>>(
      "--host", "Host name or IP address in addition to localhost (repeatable)");
  dev.Run([&]() -> Result<int> {
    FIRN_TRY_ASSIGN(const std::string names, IssueMissing(directory, nodes, hosts));
    const char* in = directory.c_str();
    std::printf(
        "%s: made %s, each .pem and .key\n\n"
        "Start a node (a certificate works with any node ID):\n"
        "  firn serve --tls-certificate %s/node-1.pem --tls-key %s/node-1.key \\\n"
        "    --peer-tls-certificate %s/node-1.pem --peer-tls-key %s/node-1.key --peer-tls-ca "
        "%s/ca.pem\n"
        "Connect a client:\n"
        "  firn status --tls-ca %s/ca.pem\n"
        "To add nodes later, rerun this command with a higher --nodes and their --host.\n\n"
        "Keep ca.key secret: it can issue any certificate, and no server needs it.\n"
        "In production, use your own CA and certificates that list the nodes' host names.\n",
        in, names.c_str(), in, in, in, in, in, in);
    return kOk;
  });
}

}  // namespace firn::cli
