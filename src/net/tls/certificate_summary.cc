// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_summary.h"

#include <openssl/x509v3.h>

#include <algorithm>

#include "net/tls/certificate_expiry.h"
#include "net/tls/certificate_names.h"
#include "net/tls/openssl.h"

namespace firn::net {

std::vector<CertificateSummary> SummarizeCertificates(const std::string& pem) {
  std::vector<CertificateSummary> summaries;
  for (const openssl::Certificate& each : openssl::ReadCertificates(pem)) {
    summaries.push_back({.name = CommonNameOf(*each, CertificateRules::kFirn),
                         .issuer = IssuerNameOf(*each),
                         .hosts = HostsOf(*each),
                         .expiry = ExpiryOf(*each),
                         .lifetime = LifetimeOf(*each),
                         .is_authority = X509_check_ca(each.get()) != 0,
                         .is_self_signed = openssl::IsSignedBy(*each, *each)});
  }
  return summaries;
}

bool IsSignedByAny(const std::string& pem, const std::string& authorities) {
  const std::vector<openssl::Certificate> chain = openssl::ReadCertificates(pem);
  return !chain.empty() &&
         std::ranges::any_of(openssl::ReadCertificates(authorities),
                             [&chain](const openssl::Certificate& issuer) {
                               return openssl::IsSignedBy(*chain.front(), *issuer);
                             });
}

}  // namespace firn::net
