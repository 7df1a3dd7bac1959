// SPDX-License-Identifier: Apache-2.0
#include "client/http2/host_check.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <openssl/x509v3.h>

#include <string_view>

#include "base/text/ascii.h"

namespace firn::client::http2 {

namespace {

bool NameMatches(const ASN1_STRING* name, const std::string& host) {
  unsigned char* bytes = nullptr;
  const int size = ASN1_STRING_to_UTF8(&bytes, name);
  if (size < 0) {
    return false;
  }
  const std::string pattern(
      text::TrimRight({reinterpret_cast<const char*>(bytes), static_cast<std::size_t>(size)}, "."));
  OPENSSL_free(bytes);
  const std::string_view wanted = text::TrimRight(host, ".");
  const std::size_t dot = wanted.find('.');
  // "*.com" covers nothing.
  if (pattern.starts_with("*.") && dot > 0 && dot != wanted.rfind('.') && !IsIpAddress(host)) {
    return text::EqualsIgnoringCase(pattern.substr(1), wanted.substr(dot));
  }
  return text::EqualsIgnoringCase(pattern, wanted);
}

bool CommonNameMatches(X509& certificate, const std::string& host) {
  auto* subject = X509_get_subject_name(&certificate);
  const int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  return index >= 0 &&
         NameMatches(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)), host);
}

}  // namespace

bool IsIpAddress(const std::string& host) {
  in6_addr bytes{};
  return ::inet_pton(AF_INET, host.c_str(), &bytes) == 1 ||
         ::inet_pton(AF_INET6, host.c_str(), &bytes) == 1;
}

bool CertificateNamesHost(X509& certificate, const std::string& host) {
  if (X509_get_ext_by_NID(&certificate, NID_subject_alt_name, -1) < 0) {
    return !IsIpAddress(host) && CommonNameMatches(certificate, host);
  }
  bool matches = IsIpAddress(host) && X509_check_ip_asc(&certificate, host.c_str(), 0) == 1;
  auto* names = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; !matches && i < sk_GENERAL_NAME_num(names); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names, i);
    matches = name->type == GEN_DNS && NameMatches(name->d.dNSName, host);
  }
  GENERAL_NAMES_free(names);
  return matches;
}

}  // namespace firn::client::http2
