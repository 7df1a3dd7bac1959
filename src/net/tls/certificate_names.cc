// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_names.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <cstddef>
#include <vector>

#include "net/tls/openssl.h"

namespace firn {

namespace {

constexpr std::string_view kNodeScheme = "firn:node:";

// Returns the certificate's `firn:node:` URIs.
std::vector<std::string> NodeUris(const x509_st& certificate) {
  const openssl::Names names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> uris;
  for (int i = 0; names != nullptr && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_URI) {
      continue;
    }
    const ASN1_IA5STRING* uri = name->d.uniformResourceIdentifier;
    const std::string_view text(reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
                                static_cast<std::size_t>(ASN1_STRING_length(uri)));
    if (text.starts_with(kNodeScheme)) {
      uris.emplace_back(text);
    }
  }
  return uris;
}

}  // namespace

bool NamesHost(const x509_st& certificate, const std::string& address) {
  std::string host = address.substr(0, address.rfind(':'));
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  }
  auto& subject = const_cast<x509_st&>(certificate);  // OpenSSL only fills its own cache.
  return !host.empty() && (X509_check_ip_asc(&subject, host.c_str(), 0) == 1 ||
                           X509_check_host(&subject, host.data(), host.size(),
                                           X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, nullptr) == 1);
}

std::string NodeUri(NodeId node) {
  return std::string(kNodeScheme) + (node == kAnyNode ? "*" : std::to_string(node.value));
}

bool IsNodeCertificate(const x509_st& certificate, const std::string& address) {
  return !NodeUris(certificate).empty() || NamesHost(certificate, address);
}

bool NamesNode(const x509_st& certificate, NodeId node, const std::string& address) {
  const std::vector<std::string> uris = NodeUris(certificate);
  return uris.empty() ? NamesHost(certificate, address)
                      : std::ranges::any_of(uris, [node](const std::string& uri) {
                          return uri == NodeUri(node) || uri == NodeUri(kAnyNode);
                        });
}

std::string CommonNameOf(const x509_st& certificate) {
  X509_NAME* subject = X509_get_subject_name(&certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  unsigned char* text = nullptr;
  const int size = at < 0 ? -1
                          : ASN1_STRING_to_UTF8(
                                &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  if (size < 0) {
    return {};
  }
  std::string name(reinterpret_cast<const char*>(text), static_cast<std::size_t>(size));
  OPENSSL_free(text);
  return name.find('\0') == std::string::npos ? name : std::string();
}

}  // namespace firn
