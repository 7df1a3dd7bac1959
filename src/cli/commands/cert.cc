// SPDX-License-Identifier: Apache-2.0
//
// `firn cert` creates a private CA, and issues and renews the certificates of nodes and clients.
// `firn cert dev` creates a whole set at once, for quickly trying and testing TLS.
#include <sys/stat.h>

#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "base/text/hex.h"
#include "base/text/url_secrets.h"
#include "cli/commands/certificate_files.h"
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/path_kind.h"
#include "env/file_system.h"
#include "env/posix_descriptor.h"
#include "env/text_file.h"
#include "net/tls/certificate_authority.h"
#include "net/tls/certificate_names.h"

namespace firn::cli {
namespace {

// Reuses an existing CA, so that the certificates it has signed stay valid.
Result<net::PemPair> LoadOrCreateCa(const std::string& directory) {
  const std::string stem = directory + "/ca";
  if (!PathExists(stem + ".pem") && !PathExists(stem + ".key")) {
    return net::MakeCertificateAuthority("firn development authority");
  }
  net::PemPair authority;
  FIRN_TRY_ASSIGN(authority.certificate, ReadTextFile(stem + ".pem"));
  FIRN_TRY_ASSIGN(authority.key, ReadTextFile(stem + ".key"));
  return authority;
}

// Creates the missing NAME.pem and NAME.key files, and returns a list of their names.
Result<std::string> IssueMissing(const std::string& directory, std::uint64_t nodes,
                                 const std::vector<std::string>& hosts) {
  FIRN_TRY(RejectCluster(directory));
  FIRN_TRY(RejectOtherProducts(directory));
  FIRN_TRY_ASSIGN(const net::PemPair authority, LoadOrCreateCa(directory));
  // Issue all certificates before writing any, because a partial set is useless.
  std::vector<std::pair<std::string, net::PemPair>> issued;
  if (!PathExists(directory + "/ca.pem")) {
    issued.emplace_back("ca", authority);
  }
  if (!PathExists(directory + "/client.pem")) {
    FIRN_TRY_ASSIGN(net::PemPair pair, net::IssueClientCertificate(authority, "firn client"));
    issued.emplace_back("client", std::move(pair));
  }
  for (std::uint64_t id = 1; id <= nodes; ++id) {
    const std::string name = "node-" + std::to_string(id);
    if (!PathExists(JoinPath(directory, name + ".pem"))) {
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
    FIRN_TRY_ASSIGN(const CertificatePaths paths, CertificatePaths::Of(JoinPath(directory, name)));
    FIRN_TRY(SaveNewPair(paths, pair));
    names += (names.empty() ? "" : ", ") + name;
  }
  return names;
}

void WarnIfCaExpiresFirst(const std::string& directory) {
  const Result<AuthorityFiles> authority = AuthorityFiles::Load(JoinPath(directory, "ca"));
  if (authority && !authority->CheckOutlives(net::Validity().hours)) {
    std::fprintf(
        stderr,
        "firn cert dev: warning: the CA expires before the new certificates: renew it with "
        "`firn cert renew --ca %s/ca.pem %s/ca.pem`\n",
        directory.c_str(), directory.c_str());
  }
}

void AddDevCommand(const Command& cert) {
  const Command dev =
      cert.Add("dev", "Create a development CA with node and client certificates", R"(Examples:
  firn cert dev                                     for five nodes on this machine, in ./certs
  firn cert dev --directory tls --nodes 3 --host db1.example.org --host 10.0.0.7

Node and client certificates are valid for 825 days, the CA for ten years.
Existing files are kept.)");
  const auto& directory = dev.Option<std::string>("--directory", "Output directory", "certs");
  const auto& nodes =
      dev.Option<std::uint64_t>("--nodes", "Number of node certificates", 5, InRange(1U, 1000U));
  const auto& hosts = dev.Option<std::vector<std::string>>(
      "--host", "Host name or IP address in addition to localhost (repeatable)");
  dev.Run([&]() -> Result<int> {
    FIRN_TRY_ASSIGN(const std::string names, IssueMissing(directory, nodes, hosts));
    WarnIfCaExpiresFirst(directory);
    const std::string shown = text::HideUrlSecrets(directory);
    const char* in = shown.c_str();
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

const std::string& CaOption(const Command& command) {
  return command.Option<std::string>(
      "--ca", "Certificate of the CA that signs; its key is the .key file beside it", "ca.pem");
}

const std::uint32_t& DaysOption(const Command& command, const char* help,
                                std::chrono::days initial) {
  constexpr std::uint32_t kDaysMax = 36'500;
  return command.Option<std::uint32_t>("--days", help, static_cast<std::uint32_t>(initial.count()),
                                       InRange<std::uint32_t>(1, kDaysMax));
}

Result<int> PrintCertificates(const std::string& path) {
  FIRN_TRY_ASSIGN(const std::string lines, DescribeCertificates(path));
  std::fputs(lines.c_str(), stdout);
  return kOk;
}

void AddCaCommand(const Command& cert) {
  const Command ca = cert.Add("ca", "Create a certificate authority (CA)", R"(Examples:
  firn cert ca                                      writes ca.pem and ca.key
  firn cert ca new-ca.pem

Anyone who has the CA's key can create members and administrators. No node needs it.)");
  const auto& file = ca.Option<std::string>("FILE", "Certificate to create", "ca.pem");
  const auto& days = DaysOption(ca, "Lifetime", kAuthorityLifetime);
  ca.Run([&]() -> Result<int> {
    FIRN_TRY_ASSIGN(const CertificatePaths paths, CertificatePaths::Of(file));
    // While one CA replaces another, both are trusted, and some verifiers confuse namesakes.
    const std::string name = "Firn CA " + text::HexNumber(EntropySeed() & 0xffffffff, 8);
    FIRN_TRY_ASSIGN(const net::PemPair pair,
                    net::MakeCertificateAuthority(name, {.hours = std::chrono::days(days)}));
    FIRN_TRY(SaveNewPair(paths, pair));
    return PrintCertificates(paths.certificate);
  });
}

// Declares the options and the action that `node`, `server` and `client` share.
void RunIssuer(const Command& command, const std::string& file, AuthorityFiles::Issuer issue) {
  const auto& ca = CaOption(command);
  const auto& days = DaysOption(command, "Lifetime", kCertificateLifetime);
  command.Run([&, issue = std::move(issue)]() -> Result<int> {
    FIRN_TRY_ASSIGN(const CertificatePaths paths, CertificatePaths::Of(file));
    FIRN_TRY_ASSIGN(const AuthorityFiles authority, AuthorityFiles::Load(ca));
    FIRN_TRY(authority.Issue(paths, std::chrono::days(days), issue));
    return PrintCertificates(paths.certificate);
  });
}

void AddNodeCertificateCommand(const Command& cert) {
  const Command node =
      cert.Add("node", "Issue a certificate for a node's client and peer ports", R"(Examples:
  firn cert node db1.pem --host db1.example.org --host 127.0.0.1
  firn cert node pods.pem --host '*.firn.db.svc.cluster.local'

List the hosts that the node advertises, and any other name by which clients reach it.
This certificate can act as a member, so give a load balancer `firn cert server` instead.)");
  const auto& file = node.Required("FILE", "Certificate to create, such as db1.pem");
  const auto& hosts = node.Required<std::vector<std::string>>(
      "--host", "Host name or IP address, without a port (repeatable)");
  RunIssuer(node, file, [&hosts](const net::PemPair& authority, net::Validity validity) {
    return net::IssueHostCertificate(authority, hosts, validity);
  });
}

void AddServerCertificateCommand(const Command& cert) {
  const Command server =
      cert.Add("server", "Issue a certificate for a load balancer or proxy", R"(Examples:
  firn cert server balancer.pem --host db.example.org

The certificate proves the hosts to clients. It can act neither as a node nor as a user.)");
  const auto& file = server.Required("FILE", "Certificate to create, such as balancer.pem");
  const auto& hosts = server.Required<std::vector<std::string>>(
      "--host", "Host name or IP address, without a port (repeatable)");
  RunIssuer(server, file, [&hosts](const net::PemPair& authority, net::Validity validity) {
    return net::IssueServerCertificate(authority, hosts, validity);
  });
}

void AddClientCertificateCommand(const Command& cert) {
  const Command client = cert.Add("client", "Issue a certificate for a user", R"(Examples:
  firn cert client app.pem                          for the user app
  firn cert client users/root.pem --days 30         for the user root

The file's name without its extension is the user's name. The certificate cannot act as a node.)");
  const auto& file = client.Required("FILE", "Certificate to create: USER.pem");
  RunIssuer(client, file,
            [&file](const net::PemPair& authority, net::Validity validity) -> Result<net::PemPair> {
              FIRN_TRY_ASSIGN(const CertificatePaths paths, CertificatePaths::Of(file));
              const std::string key_name = std::filesystem::path(paths.key).filename();
              return net::IssueClientCertificate(authority, key_name.substr(0, key_name.rfind('.')),
                                                 validity);
            });
}

void AddRenewCommand(const Command& cert) {
  const Command renew = cert.Add("renew", "Renew certificates in place", R"(Examples:
  firn cert renew db1.pem app.pem
  firn cert renew ca.pem                            extends the CA, whose certificates stay valid

A certificate gets a new key, so copy both files to where they are used. A CA keeps its key. Running
nodes use the new files within a second, once the certificate and the key match.

A certificate keeps its names and usages, and its files keep their owner and mode. It may have
expired, or come from another tool. Its issuer must be in the CA's file. If that file holds several
CAs, the CA's key chooses which one signs.)");
  const auto& files = renew.Required<std::vector<std::string>>("FILE", "Certificates to renew");
  const auto& ca = CaOption(renew);
  const auto& days = DaysOption(
      renew,
      "Lifetime from now; by default 365, 3650 for a root CA, and as before for an intermediate CA",
      {});
  const bool& has_new_key =
      renew.Flag("--new-key",
                 "Also replace a key that is missing, has a password, or is an intermediate CA's");
  const bool& keeps_key =
      renew.Flag("--keep-key", "Keep each key, which undoes a revocation of its certificate");
  renew.argument("--keep-key").Excludes({"--new-key"});
  renew.Run([&]() -> Result<int> {
    std::optional<net::RenewedKey> wanted;
    if (has_new_key || keeps_key) {
      wanted = has_new_key ? net::RenewedKey::kNew : net::RenewedKey::kSame;
    }
    std::vector<std::pair<CertificatePaths, net::RenewedKey>> all;
    for (const std::string& file : files) {
      FIRN_TRY_ASSIGN(CertificatePaths paths, CertificatePaths::Of(file));
      FIRN_TRY_ASSIGN(const net::RenewedKey key, ChooseRenewedKey(paths, wanted));
      all.emplace_back(std::move(paths), key);
    }
    FIRN_TRY_ASSIGN(AuthorityFiles authority, AuthorityFiles::Load(ca));
    for (const auto& [paths, key] : all) {
      FIRN_TRY(authority.Renew(
          paths, days == 0 ? std::nullopt : std::optional(std::chrono::days(days)), key));
      FIRN_TRY(PrintCertificates(paths.certificate));
      if (key == net::RenewedKey::kNew) {
        std::printf("%s: has a new key: copy both %s and %s\n", paths.certificate.c_str(),
                    paths.certificate.c_str(), paths.key.c_str());
      }
    }
    return kOk;
  });
}

void AddShowCertificateCommand(const Command& cert) {
  const Command show =
      cert.Add("show", "Show when certificates expire, and whom they name", R"(Examples:
  firn cert show ca.pem db1.pem)");
  const auto& files = show.Required<std::vector<std::string>>("FILE", "Certificates in PEM");
  show.Run([&]() -> Result<int> {
    for (const std::string& file : files) {
      FIRN_TRY_ASSIGN(const CertificatePaths paths, CertificatePaths::Of(file));
      FIRN_TRY(PrintCertificates(PathExists(file) ? file : paths.certificate));
    }
    return kOk;
  });
}

}  // namespace

void AddCertCommand(const Command& firn) {
  const Command cert = firn.Add("cert", "Create and renew TLS certificates", R"(Examples:
  firn cert dev                                     for five nodes on this machine, in ./certs
  firn cert ca
  firn cert node db1.pem --host db1.example.org
  firn cert client app.pem
  firn cert renew db1.pem app.pem

A certificate NAME.pem or NAME.crt has its key in NAME.key, which only its owner can read.
NAME alone stands for NAME.pem. Only `firn cert renew` replaces files.)");
  AddDevCommand(cert);
  AddCaCommand(cert);
  AddNodeCertificateCommand(cert);
  AddServerCertificateCommand(cert);
  AddClientCertificateCommand(cert);
  AddRenewCommand(cert);
  AddShowCertificateCommand(cert);
}

}  // namespace firn::cli
