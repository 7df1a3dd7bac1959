// SPDX-License-Identifier: Apache-2.0
#include "client/http2/target.h"

#include <netdb.h>
#include <sys/un.h>

#include <cerrno>
#include <cstring>
#include <system_error>

#include "base/check.h"
#include "base/text/ascii.h"
#include "base/text/percent.h"
#include "client/calls/endpoint_text.h"

namespace firn::client::http2 {

namespace {

Address AddressOf(const void* bytes, socklen_t size) {
  Address address{.size = size};
  std::memcpy(&address.storage, bytes, size);
  return address;
}

Result<std::vector<Address>> GetAddresses(const Target& target, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  if (const int error = ::getaddrinfo(target.host.c_str(), target.port.c_str(), &hints, &found)) {
    return Error{ErrorCode::kIo, error == EAI_SYSTEM ? std::generic_category().message(errno)
                                                     : ::gai_strerror(error)};
  }
  std::vector<Address> addresses;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    addresses.push_back(AddressOf(each->ai_addr, each->ai_addrlen));
  }
  ::freeaddrinfo(found);
  return addresses;
}

Result<Target> UnixTarget(const std::string& path) {
  sockaddr_un address{};
  if (path.empty() || path.size() >= sizeof(address.sun_path)) {
    return Error{ErrorCode::kInvalidArgument, "the path of a Unix socket must have 1 to " +
                                                  std::to_string(sizeof(address.sun_path) - 1) +
                                                  " bytes"};
  }
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, path.size());
  return Target{.authority = "localhost",
                .host = "localhost",
                .addresses = {AddressOf(&address, sizeof(address))}};
}

}  // namespace

Result<Target> ParseTarget(std::string_view endpoint) {
  FIRN_TRY_ASSIGN(const std::string authority, ReadEndpoint(endpoint, true));
  // gRPC reads an endpoint as a URI.
  const std::string decoded = text::PercentDecode(authority).value_or(authority);
  for (const std::string_view scheme : {"unix://", "unix:"}) {
    if (decoded.starts_with(scheme)) {
      return UnixTarget(decoded.substr(scheme.size()));
    }
  }
  const std::size_t colon = decoded.rfind(':');
  Target target{.authority = authority,
                .host = std::string(text::Trim(std::string_view(decoded).substr(0, colon), "[]")),
                .port = decoded.substr(colon + 1)};
  target.addresses = GetAddresses(target, AI_NUMERICHOST).value_or(std::vector<Address>());
  return target;
}

Result<std::vector<Address>> ResolveWithSystem(const Target& target) {
  return GetAddresses(target, 0);
}

}  // namespace firn::client::http2
