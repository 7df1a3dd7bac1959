// SPDX-License-Identifier: Apache-2.0
#include "server/status/key_viewer.h"

#include <algorithm>

#include "base/text/ascii.h"

namespace firn::server {
namespace {

// A proxy on this machine may serve anybody.
bool IsFromThisMachine(const rpc::HttpRequest& request) {
  const std::string& address = request.address;
  return (address.starts_with("127.") || address == "::1" || address.starts_with("::ffff:127.")) &&
         request.Header("forwarded").empty() && request.Header("x-forwarded-for").empty();
}

// Any web site can point a name of its own at this port, and then read it from the browser of a
// visitor (DNS rebinding).
bool NamesThisNode(std::string_view authority, const PortProtection& port) {
  const std::string_view host = authority.substr(0, authority.rfind(':'));
  const auto is_host = [host](std::string_view name) {
    return text::EqualsIgnoringCase(name, host);
  };
  return authority.starts_with('[') || host.find_first_not_of("0123456789.") == host.npos ||
         is_host("localhost") || std::ranges::any_of(port.host_names, is_host);
}

KeyViewer ViewerWithoutUsers(const rpc::HttpRequest& request, const Access& access,
                             const PortProtection& port) {
  if (port.is_unix_socket) {
    return {.obstacle = "clients connect only through a Unix socket: enable users"};
  }
  if (!request.has_certificate && port.is_more_exposed && !IsFromThisMachine(request)) {
    return {.obstacle =
                "the client port does not listen on this address: open the page on the node's "
                "machine, or enable users"};
  }
  if (!request.has_certificate && !NamesThisNode(request.Header("host"), port)) {
    return {.obstacle =
                "the node does not know this host name: open the page by its IP address or its "
                "advertised name, or enable users"};
  }
  if (access.IsKnown() == Access::Denial::kStranger) {
    return {.obstacle =
                "the node does not know who you are: open the page over loopback as the node's "
                "user, a member of its group or root, or enable users"};
  }
  return {.access = access};
}

}  // namespace

KeyViewer ViewerOf(const rpc::HttpRequest& request, const Access& access,
                   const PortProtection& port) {
  if (port.requires_certificate && !request.has_certificate) {
    return {.obstacle = port.lacks_tls
                            ? "clients need a certificate: set `http-listen` to an https URL"
                            : "clients need a certificate: install one in this browser"};
  }
  const Access::Denial denial = access.IsKnown();
  if (denial == Access::Denial::kStranger ||
      (denial == Access::Denial::kNone && access.user().empty())) {
    return ViewerWithoutUsers(request, access, port);
  }
  if (port.lacks_tls && !IsFromThisMachine(request)) {
    return {.obstacle = "a token would travel unencrypted: set `http-listen` to an https URL"};
  }
  if (denial == Access::Denial::kNone) {
    return {.access = access, .takes_token = true};
  }
  return {.obstacle = denial == Access::Denial::kNobody
                          ? "users are enabled: enter a token from `firn etcd token`"
                          : "the token is invalid or has expired: enter one from `firn etcd token`",
          .takes_token = true};
}

KeyViewer IdentifyKeyViewer(const rpc::HttpRequest& request,
                            const std::function<Result<Access>(const Credentials&)>& identify,
                            const PortProtection& port) {
  const Result<Access> access =
      identify({.token = TokenFrom("", std::string(request.Header("authorization"))),
                .certificate_name = request.certificate_name,
                .address = request.address,
                .is_trusted = IsTrustedRequest(request.trust, request.headers, "")});
  return access ? ViewerOf(request, *access, port)
                : KeyViewer{.obstacle = "permissions are unknown: " + access.error().context};
}

}  // namespace firn::server
