// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_names.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <vector>

#include "base/text/ascii.h"
#include "net/tls/openssl.h"

namespace firn::net {

namespace {

constexpr std::string_view kNodeScheme = "firn:node:";

// `type` is GEN_DNS, GEN_URI or GEN_IPADD.
std::vector<std::string> AlternativeNames(const x509_st& certificate, int type) {
  const openssl::Names names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> texts;
  for (int i = 0; names != nullptr && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    if (const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i); name->type == type) {
      const auto* value = static_cast<const ASN1_STRING*>(GENERAL_NAME_get0_value(name, nullptr));
      texts.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(value)),
                         static_cast<std::size_t>(ASN1_STRING_length(value)));
    }
  }
  return texts;
}

// Returns the certificate's `firn:node:` URIs.
std::vector<std::string> NodeUris(const x509_st& certificate) {
  std::vector<std::string> uris = AlternativeNames(certificate, GEN_URI);
  std::erase_if(uris, [](const std::string& uri) { return !uri.starts_with(kNodeScheme); });
  return uris;
}

// A wildcard is a whole first label, and stands for exactly one. OpenSSL's X509_check_host also
// takes a part of a label, and a host that begins with a dot for all its subdomains.
bool MatchesHost(std::string_view name, std::string_view host) {
  if (text::EqualsIgnoringCase(name, host)) {
    return true;
  }
  host.remove_suffix(host.ends_with('.') ? 1 : 0);
  const std::size_t dot = host.find('.');
  if (!name.starts_with("*.") || dot == 0 || dot == std::string_view::npos) {
    return text::EqualsIgnoringCase(name, host);
  }
  return host.substr(0, dot).find('*') == std::string_view::npos &&
         text::EqualsIgnoringCase(name.substr(1), host.substr(dot));
}

std::string CommonNameIn(const X509_NAME* subject, CertificateRules rules) {
  int at = -1;
  for (int next = 0; (next = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;) {
    at = next;
    if (rules == CertificateRules::kFirn) {
      break;
    }
  }
  unsigned char* text = nullptr;
  const int size = at < 0 ? -1
                          : ASN1_STRING_to_UTF8(
                                &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  if (size < 0) {
    return {};
  }
  std::string name(reinterpret_cast<const char*>(text), static_cast<std::size_t>(size));
  OPENSSL_free(text);
  return name.contains('\0') ? std::string() : name;
}

}  // namespace

bool NamesHost(const x509_st& certificate, const std::string& address) {
  std::string host = address.substr(0, address.rfind(':'));
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  }
  auto& subject = const_cast<x509_st&>(certificate);  // OpenSSL only fills its own cache.
  const int has_address = X509_check_ip_asc(&subject, host.c_str(), 0);
  const bool is_address = has_address >= 0;
  const auto matches = [&](const std::string& name) {
    return is_address ? name == host : MatchesHost(name, host);
  };
  return has_address == 1 ||
         (!host.empty() && std::ranges::any_of(AlternativeNames(certificate, GEN_DNS), matches));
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

std::string CommonNameOf(const x509_st& certificate, CertificateRules rules) {
  return CommonNameIn(X509_get_subject_name(&certificate), rules);
}

std::string IssuerNameOf(const x509_st& certificate) {
  return CommonNameIn(X509_get_issuer_name(&certificate), CertificateRules::kFirn);
}

std::vector<std::string> HostsOf(const x509_st& certificate) {
  std::vector<std::string> hosts = AlternativeNames(certificate, GEN_DNS);
  for (const std::string& bytes : AlternativeNames(certificate, GEN_IPADD)) {
    const bool is_ipv4 = bytes.size() == sizeof(in_addr);
    std::array<char, INET6_ADDRSTRLEN> address{};
    if (is_ipv4 || bytes.size() == sizeof(in6_addr)) {
      ::inet_ntop(is_ipv4 ? AF_INET : AF_INET6, bytes.data(), address.data(), address.size());
      hosts.emplace_back(address.data());
    }
  }
  return hosts;
}

}  // namespace firn::net
