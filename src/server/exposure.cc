// SPDX-License-Identifier: Apache-2.0
#include "server/exposure.h"

namespace firn::server {
namespace {

struct Listener {
  std::string_view setting;
  std::string address;
  bool has_tls;
  // The pages never had TLS nor a login, and nodes that show them to others start as ever.
  bool has_to_be_asked_for;
  std::string_view permits;
};

std::vector<Listener> OpenListeners(const Config& config) {
  constexpr std::string_view kClients =
      "without TLS: passwords, tokens and data can be read on their way, and unless users are "
      "enabled, anybody there reads and writes everything";
  const Listener listeners[] = {
      {"listen", config.listen, config.tls.is_on(), true, kClients},
      {"etcd-listen", config.etcd_listen, config.tls.is_on(), true, kClients},
      {"peer-listen", config.peer_listen, config.peer_tls.is_on(), true,
       "without peer certificates: anybody there can pose as a node, which reads and changes "
       "everything, also while users are enabled"},
      {"http-listen", config.http_listen, false, false,
       "and its pages have no login: they show metrics, and the addresses of all nodes"}};
  std::vector<Listener> open;
  for (const Listener& listener : listeners) {
    if (!listener.address.empty() && !listener.has_tls && !IsLoopback(listener.address)) {
      open.push_back(listener);
    }
  }
  return open;
}

}  // namespace

bool IsLoopback(std::string_view address) {
  const std::string_view host = address.substr(0, address.rfind(':'));
  return host == "localhost" || host == "[::1]" ||
         (host.starts_with("127.") && host.find_first_not_of("0123456789.") == host.npos);
}

Result<void> CheckExposure(const Config& config) {
  for (const Listener& listener : OpenListeners(config)) {
    if (listener.has_to_be_asked_for && !config.insecure) {
      return Error{ErrorCode::kInvalidArgument,
                   std::string(listener.setting) + " " + listener.address +
                       " can be reached from other machines without TLS: set up certificates, or "
                       "say insecure if the network is yours"};
    }
  }
  return {};
}

std::vector<std::string> DescribeExposure(const Config& config) {
  std::vector<std::string> lines;
  for (const Listener& listener : OpenListeners(config)) {
    lines.push_back(std::string(listener.setting) + " " + listener.address +
                    " can be reached from other machines " + std::string(listener.permits));
  }
  return lines;
}

}  // namespace firn::server
