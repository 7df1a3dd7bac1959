// SPDX-License-Identifier: Apache-2.0
#include "rpc/tls/node_name.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>
#include <string_view>
#include <vector>

namespace firn {
namespace {

constexpr std::string_view kNodeScheme = "firn:node:";

// Every URI of the certificate that names a node by its number.
std::vector<std::string> NodeUris(const x509_st& certificate) {
  const auto free_names = [](GENERAL_NAMES* names) { GENERAL_NAMES_free(names); };
  const std::unique_ptr<GENERAL_NAMES, decltype(free_names)> names(
      static_cast<GENERAL_NAMES*>(
          X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)),
      free_names);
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

}  // namespace

std::string NodeUri(NodeId node) {
  return std::string(kNodeScheme) + (node == kAnyNode ? "*" : std::to_string(node.value));
}

bool IsOfNode(const x509_st& certificate, const std::string& address) {
  return !NodeUris(certificate).empty() || NamesHost(certificate, address);
}

bool NamesNode(const x509_st& certificate, NodeId node, const std::string& address) {
  const std::vector<std::string> uris = NodeUris(certificate);
  return uris.empty() ? NamesHost(certificate, address)
                      : std::ranges::any_of(uris, [node](const std::string& uri) {
                          return uri == NodeUri(node) || uri == NodeUri(kAnyNode);
                        });
}

}  // namespace firn
