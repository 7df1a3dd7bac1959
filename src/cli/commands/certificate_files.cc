// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/certificate_files.h"

#include <sys/stat.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/clock.h"
#include "base/printable.h"
#include "base/text/timestamp.h"
#include "base/text/url_secrets.h"
#include "cli/common/command_output.h"
#include "cli/common/path_kind.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"
#include "env/text_file.h"
#include "net/tls/certificate_summary.h"

namespace firn::cli {
namespace {

Error Refused(const std::string& why) { return {ErrorCode::kInvalidArgument, why}; }

Result<std::vector<net::CertificateSummary>> Summarize(const std::string& path,
                                                       const std::string& pem) {
  std::vector<net::CertificateSummary> summaries = net::SummarizeCertificates(pem);
  if (summaries.empty()) {
    return Refused(path + " is damaged, or is not a PEM certificate");
  }
  return summaries;
}

// Writes both files before it names either, so that a full disk leaves no half of a pair. Without
// a key, it writes only the certificate.
Result<void> WritePair(const CertificatePaths& paths, const net::PemPair& pair,
                       const OutputOptions& options) {
  OutputOptions for_all = options;
  for_all.creation.mode = posix::kFileMode;
  FIRN_TRY_ASSIGN(CommandOutput certificate, CommandOutput::Open(paths.certificate, for_all));
  FIRN_TRY(certificate.Append(pair.certificate));
  if (!pair.key.empty()) {
    FIRN_TRY(CommandOutput::WriteWhole(paths.key, pair.key, options));
  }
  Result<void> finished = certificate.Finish();
  if (!finished && options.may_replace && !pair.key.empty()) {
    return Error{finished.error().code, finished.error().context + "; " + paths.key +
                                            " is already replaced, so repeat the command"};
  }
  return finished;
}

Result<void> ReplacePair(const CertificatePaths& paths, const net::PemPair& pair) {
  return WritePair(paths, pair,
                   {.may_replace = true, .creation = {.is_rewrite = true, .keeps_access = true}});
}

// A renewal needs no key, so that keys can stay on their machines. But it must not report success
// for a pair that no node can load, such as one that a crash has left half replaced.
Result<void> CheckKeptKey(const CertificatePaths& paths, const std::string& pem) {
  const Result<std::string> key = ReadTextFile(paths.key);
  if (key && !key->contains("ENCRYPTED") &&
      !net::KeyMatchesCertificate({.certificate = pem, .key = *key})) {
    return Refused(paths.key + " is not the key of " + paths.certificate +
                   ": renew it with a new key to replace both");
  }
  return {};
}

// The owner of the issuer chose an intermediate's lifetime: a longer one would extend the trust in
// its key, and its certificates could outlive a shorter one.
std::chrono::days DefaultLifetime(const net::CertificateSummary& old) {
  if (old.is_self_signed) {
    return kAuthorityLifetime;
  }
  if (old.is_authority) {
    return std::max(std::chrono::floor<std::chrono::days>(old.lifetime), std::chrono::days(1));
  }
  return kCertificateLifetime;
}

Error WouldShorten(const CertificatePaths& authority, std::chrono::seconds expiry) {
  return Refused("the CA " + authority.certificate + " is valid until " + text::Timestamp(expiry) +
                 ", and its certificates could outlive a shorter one: raise --days");
}

// Returns what follows the first certificate.
std::string IssuersIn(const std::string& pem) {
  const std::size_t next = pem.find("-----BEGIN", pem.find("-----END CERTIFICATE-----"));
  return next == std::string::npos ? "" : pem.substr(next);
}

}  // namespace

bool PathExists(const std::string& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0;
}

Result<CertificatePaths> CertificatePaths::Of(const std::string& name) {
  FIRN_TRY(RejectCluster(name));
  for (const std::string_view extension : {".pem", ".crt"}) {
    if (name.ends_with(extension)) {
      return CertificatePaths{name, name.substr(0, name.size() - extension.size()) + ".key"};
    }
  }
  return CertificatePaths{name + ".pem", name + ".key"};
}

Result<std::string> DescribeCertificates(const std::string& path) {
  FIRN_TRY_ASSIGN(const std::string pem, ReadTextFile(path));
  FIRN_TRY_ASSIGN(const auto summaries, Summarize(path, pem));
  constexpr std::size_t kHostBytesMax = 255;
  std::string lines;
  for (const net::CertificateSummary& each : summaries) {
    // A mistyped URL can pass for the name of a file, and then of its user.
    lines += text::HideUrlSecrets(path) +
             (each.expiry > MonotonicClock().UnixNow() ? ": expires " : ": expired ") +
             text::Timestamp(each.expiry) + ", name \"" +
             text::HideUrlSecrets(Printable(each.name)) + "\", issuer \"" + Printable(each.issuer) +
             "\"" + (each.hosts.empty() ? "" : ", hosts");
    for (const std::string& host : each.hosts) {
      lines += " " + Printable(host, kHostBytesMax);
    }
    lines += "\n";
  }
  return lines;
}

Result<void> SaveNewPair(const CertificatePaths& paths, const net::PemPair& pair) {
  if (PathExists(paths.certificate)) {
    return Error{ErrorCode::kAlreadyExists,
                 paths.certificate + ": to extend it, use `firn cert renew`"};
  }
  if (PathExists(paths.key)) {
    return Error{ErrorCode::kAlreadyExists,
                 paths.key + " has no certificate; delete it to reissue both"};
  }
  return WritePair(paths, pair, {});
}

Result<net::RenewedKey> ChooseRenewedKey(const CertificatePaths& paths,
                                         std::optional<net::RenewedKey> wanted) {
  FIRN_TRY_ASSIGN(const std::string pem, ReadTextFile(paths.certificate));
  FIRN_TRY_ASSIGN(const auto summaries, Summarize(paths.certificate, pem));
  if (pem.contains("PRIVATE KEY-----")) {
    return Refused(paths.certificate +
                   " also holds a key, which a renewal would lose: move it to " + paths.key);
  }
  if (wanted || summaries.front().is_authority || summaries.front().is_self_signed) {
    return wanted.value_or(net::RenewedKey::kSame);
  }
  if (!PathExists(paths.key)) {
    return Refused("the key of " + paths.certificate + " is not in " + paths.key +
                   ": pass --new-key to write a new key there, or --keep-key");
  }
  FIRN_TRY_ASSIGN(const std::string key, ReadTextFile(paths.key));
  if (key.contains("ENCRYPTED")) {
    return Refused(paths.key +
                   " has a password, and a new key would have none: pass --new-key or --keep-key");
  }
  return net::RenewedKey::kNew;
}

Result<AuthorityFiles> AuthorityFiles::Load(const std::string& name) {
  AuthorityFiles files;
  FIRN_TRY_ASSIGN(files.paths_, CertificatePaths::Of(name));
  if (!PathExists(files.paths_.certificate)) {
    return Error{ErrorCode::kNotFound, "the CA " + files.paths_.certificate +
                                           ": name yours with --ca, or create one with "
                                           "`firn cert ca`"};
  }
  FIRN_TRY_ASSIGN(files.pem_, ReadTextFile(files.paths_.certificate));
  FIRN_TRY_ASSIGN(const std::string key, ReadTextFile(files.paths_.key));
  Result<net::UnlockedAuthority> unlocked = net::UnlockAuthority({files.pem_, key});
  if (!unlocked) {
    return Error{unlocked.error().code, "cannot sign with " + files.paths_.certificate + " and " +
                                            files.paths_.key + ": " + unlocked.error().context};
  }
  files.authority_ = *std::move(unlocked);
  return files;
}

Result<void> AuthorityFiles::CheckOutlives(std::chrono::hours lifetime) const {
  const auto left = authority_.expiry - MonotonicClock().UnixNow();
  if (lifetime <= left) {
    return {};
  }
  const auto days_left = std::chrono::floor<std::chrono::days>(left).count();
  const std::string option =
      paths_.certificate == "ca.pem" ? "" : "--ca " + paths_.certificate + " ";
  return Refused("the CA " + paths_.certificate + " is valid only until " +
                 text::Timestamp(authority_.expiry) +
                 ", and the certificate would stop working then: renew the CA with `firn cert "
                 "renew " +
                 option + paths_.certificate + "`" +
                 (days_left > 0 ? ", or pass --days " + std::to_string(days_left) : ""));
}

Result<void> AuthorityFiles::Issue(const CertificatePaths& paths, std::chrono::days lifetime,
                                   const Issuer& issue) const {
  FIRN_TRY(CheckOutlives(lifetime));
  FIRN_TRY_ASSIGN(net::PemPair pair, issue(authority_.signer, {.hours = lifetime}));
  pair.certificate += authority_.intermediates;
  return SaveNewPair(paths, pair);
}

Result<void> AuthorityFiles::Renew(const CertificatePaths& paths,
                                   std::optional<std::chrono::days> lifetime, net::RenewedKey key) {
  FIRN_TRY_ASSIGN(const std::string pem, ReadTextFile(paths.certificate));
  FIRN_TRY_ASSIGN(const auto summaries, Summarize(paths.certificate, pem));
  const net::CertificateSummary& old = summaries.front();
  // Otherwise anyone who can write the file could have any name signed.
  if (!net::IsSignedByAny(pem, pem_)) {
    return Refused(paths.certificate + " was issued by \"" + Printable(old.issuer) +
                   "\", which is not in " + paths_.certificate + ": name its CA with --ca");
  }
  const std::chrono::days days = lifetime.value_or(DefaultLifetime(old));
  if (old.is_self_signed) {
    return RenewRoot(paths, pem, days, key);
  }
  if (net::KeyMatchesCertificate({.certificate = pem, .key = authority_.signer.key})) {
    return Refused(paths.certificate + " is an intermediate CA: name its issuer with --ca");
  }
  FIRN_TRY(CheckOutlives(days));
  if (key == net::RenewedKey::kSame) {
    // The longest lifetime that the issuer allows must pass, because CheckOutlives suggests it.
    const auto end = MonotonicClock().UnixNow() + days;
    if (old.is_authority && end < old.expiry && end + std::chrono::days(1) <= authority_.expiry) {
      return WouldShorten(paths, old.expiry);
    }
    FIRN_TRY(CheckKeptKey(paths, pem));
  }
  FIRN_TRY_ASSIGN(net::PemPair pair,
                  net::RenewCertificate(authority_.signer, pem, {.hours = days}, key));
  // Clients may trust an intermediate's file, so that file keeps its root.
  const std::string issuers = old.is_authority ? IssuersIn(pem) : "";
  pair.certificate +=
      net::IsSignedByAny(pair.certificate, issuers) ? issuers : authority_.intermediates;
  return ReplacePair(paths, pair);
}

// The CA keeps its name and key, so its certificates are valid under both the old and the new file.
Result<void> AuthorityFiles::RenewRoot(const CertificatePaths& paths, const std::string& pem,
                                       std::chrono::days lifetime, net::RenewedKey key) {
  if (key == net::RenewedKey::kNew) {
    return Refused(paths.certificate +
                   " is a CA, whose certificates would be invalid with a new key: see "
                   "docs/server/certificates.md#replace-the-ca");
  }
  if (net::SummarizeCertificates(pem).size() > 1 ||
      !net::IsSignedByAny(pem, authority_.signer.certificate)) {
    return Refused(paths.certificate + " holds a CA whose key is not " + paths_.key +
                   ": renew a file with only one CA, and name it with --ca");
  }
  if (MonotonicClock().UnixNow() + lifetime < authority_.expiry) {
    return WouldShorten(paths, authority_.expiry);
  }
  FIRN_TRY_ASSIGN(const net::PemPair pair,
                  net::RenewCertificate(authority_.signer, pem, {.hours = lifetime}, key));
  FIRN_TRY(ReplacePair(paths, pair));
  // The command may go on to renew other certificates.
  FIRN_TRY_ASSIGN(pem_, ReadTextFile(paths_.certificate));
  FIRN_TRY_ASSIGN(authority_, net::UnlockAuthority({pem_, authority_.signer.key}));
  return {};
}

}  // namespace firn::cli
