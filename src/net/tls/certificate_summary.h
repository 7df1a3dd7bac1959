// SPDX-License-Identifier: Apache-2.0
//
// What an operator wants to know about a certificate file. Pure functions.
#pragma once

#include <chrono>
#include <string>
#include <vector>

namespace firn::net {

// No text is escaped.
struct CertificateSummary {
  std::string name;  // The common name.
  std::string issuer;
  std::vector<std::string> hosts;  // Host names, then IP addresses.
  std::chrono::seconds expiry{};   // Since the Unix epoch.
  std::chrono::seconds lifetime{};
  bool is_authority = false;
  bool is_self_signed = false;
};

// Empty if the text has no certificate, or a malformed one.
std::vector<CertificateSummary> SummarizeCertificates(const std::string& pem);

// Whether any of `authorities` has signed the first certificate in `pem`. Ignores their expiry.
bool IsSignedByAny(const std::string& pem, const std::string& authorities);

}  // namespace firn::net
