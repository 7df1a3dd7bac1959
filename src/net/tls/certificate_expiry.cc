// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_expiry.h"

#include <openssl/asn1.h>
#include <openssl/err.h>

#include <algorithm>
#include <cstddef>
#include <ctime>
#include <string>
#include <utility>
#include <vector>

#include "net/tls/certificate_names.h"
#include "net/tls/openssl.h"

namespace firn::net {
namespace {

struct Candidate {
  openssl::Certificate certificate;
  CertificateExpiry expiry;
  bool is_trusted = false;
};

void AddCandidates(const std::string& file, const std::string& pem, bool is_trusted,
                   std::vector<Candidate>& candidates) {
  for (openssl::Certificate& each : openssl::ReadCertificates(pem)) {
    CertificateExpiry expiry{.at = ExpiryOf(*each),
                             .file = file,
                             .name = CommonNameOf(*each, CertificateRules::kFirn),
                             .is_authority = !candidates.empty(),
                             .lifetime = LifetimeOf(*each)};
    candidates.push_back({std::move(each), std::move(expiry), is_trusted});
  }
}

// An authority that was renewed with the same key has two certificates. A verifier takes the one
// that is still valid.
const Candidate* FindIssuer(const Candidate& subject, const std::vector<Candidate>& candidates) {
  const Candidate* found = nullptr;
  for (const Candidate& each : candidates) {
    if (openssl::IsSignedBy(*subject.certificate, *each.certificate) &&
        (found == nullptr || each.expiry.at >= found->expiry.at)) {
      found = &each;
    }
  }
  return found;
}

}  // namespace

std::chrono::seconds ExpiryOf(const X509& certificate) {
  std::tm fields{};
  if (ASN1_TIME_to_tm(X509_get0_notAfter(&certificate), &fields) != 1) {
    ERR_clear_error();
    return {};  // Verifiers reject a malformed time.
  }
  return std::chrono::seconds(::timegm(&fields));
}

std::chrono::seconds LifetimeOf(const X509& certificate) {
  int days = 0;
  int seconds = 0;
  if (ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(&certificate),
                     X509_get0_notAfter(&certificate)) != 1) {
    ERR_clear_error();
  }
  return std::chrono::days(days) + std::chrono::seconds(seconds);
}

std::optional<CertificateExpiry> FirstExpiry(const TlsFiles& files, const TlsContents& contents) {
  std::vector<Candidate> candidates;
  AddCandidates(files.certificate, contents.certificate, /*is_trusted=*/false, candidates);
  if (files.policy.trusts_any_issuer || candidates.empty()) {
    return std::nullopt;
  }
  AddCandidates(files.authority, contents.authority, /*is_trusted=*/true, candidates);

  const Candidate* link = &candidates.front();
  CertificateExpiry first = link->expiry;
  // The count ends the walk at a root that is not trusted, which is its own issuer.
  for (std::size_t i = 0; link != nullptr && i < candidates.size(); ++i) {
    first = link->expiry.at < first.at ? link->expiry : first;
    link = link->is_trusted ? nullptr : FindIssuer(*link, candidates);
  }
  const Candidate& last_trusted = *std::ranges::max_element(
      candidates, {},
      [](const Candidate& each) { return std::pair(each.is_trusted, each.expiry.at); });
  return last_trusted.is_trusted && last_trusted.expiry.at < first.at ? last_trusted.expiry : first;
}

}  // namespace firn::net
