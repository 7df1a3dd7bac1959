// SPDX-License-Identifier: Apache-2.0

#include "server/firn/operator_validation.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <tuple>

#include "db/version/version_edit.h"
#include "firn/limits.h"
#include "server/usage/prefix_tree.h"

namespace firn::server {

namespace {

// Checks the "host:port" syntax only, not reachability.
bool IsAddress(std::string_view address) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string_view::npos || colon == 0 || colon + 1 == address.size()) {
    return false;
  }
  const std::string_view port = address.substr(colon + 1);
  return port.size() <= 5 &&
         std::all_of(port.begin(), port.end(), [](char c) { return c >= '0' && c <= '9'; }) &&
         std::all_of(address.begin(), address.end(), [](char c) { return c > ' ' && c < 127; });
}

bool IsDirectoryId(std::string_view id) {
  return id.size() == 16 && id.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

MembershipOrError ChangeOfNode(MembershipRequest::Kind kind, std::uint64_t node,
                               NodeId replaces = {}) {
  if (node == 0) {
    return InvalidRequest("node id 0 is invalid: specify a member");
  }
  return MembershipRequest{.kind = kind, .node = {node}, .member = {}, .replaces = replaces};
}

}  // namespace

MembershipOrError Validate(const v1::AddMemberRequest& request, const Limits& limits) {
  for (const std::string& address : {request.peer_address(), request.client_address()}) {
    if (address.size() > limits.address_bytes_max || !IsAddress(address)) {
      return InvalidRequest("peer_address and client_address must be host:port, at most " +
                            std::to_string(limits.address_bytes_max) + " characters");
    }
  }
  if (!IsDirectoryId(request.directory_id())) {
    return InvalidRequest("directory_id must be 16 lower-case hexadecimal digits");
  }
  return MembershipRequest{.kind = MembershipRequest::Kind::kAdd,
                           .node = {request.node_id()},
                           .member = {.directory = request.directory_id(),
                                      .peer_address = request.peer_address(),
                                      .client_address = request.client_address()}};
}

MembershipOrError Validate(const v1::PromoteMemberRequest& request) {
  return ChangeOfNode(MembershipRequest::Kind::kPromote, request.node_id(), {request.replaces()});
}

MembershipOrError Validate(const v1::RemoveMemberRequest& request) {
  return ChangeOfNode(MembershipRequest::Kind::kRemove, request.node_id());
}

std::variant<LevelsToCompact, RpcError> Validate(const v1::TriggerCompactionRequest& request) {
  constexpr auto kLevelMax = static_cast<std::uint32_t>(kLevelCount - 2);
  if (request.level() > kLevelMax) {
    return InvalidRequest("level " + std::to_string(request.level()) +
                          " cannot be compacted: choose a level from 0 to " +
                          std::to_string(kLevelMax));
  }
  return LevelsToCompact{.all = request.all(), .level = static_cast<int>(request.level())};
}

std::variant<SpaceQuery, RpcError> Validate(const v1::GetSpaceUsageRequest& request) {
  constexpr std::size_t kSeparatorsMax = 256;
  const std::tuple<const char*, std::size_t, std::size_t> sizes[] = {
      {"depth", request.depth(), kPrefixDepthMax},
      {"limit", request.limit(), kPrefixCountMax},
      {"the number of separators", request.separators().size(), kSeparatorsMax},
      {"the length of the prefix", request.prefix().size(), kKeyBytesMax},
      {"the length of the keyspace's name", request.keyspace().size(), kKeyBytesMax}};
  for (const auto& [name, size, size_max] : sizes) {
    if (size > size_max) {
      return InvalidRequest(std::string(name) + " is " + std::to_string(size) +
                            ": it must be at most " + std::to_string(size_max));
    }
  }
  if (!v1::Api_IsValid(request.api())) {
    return InvalidRequest("api " + std::to_string(request.api()) +
                          " is unknown: leave it unspecified to measure all");
  }
  if (request.api() == v1::API_ETCD && !request.keyspace().empty()) {
    return InvalidRequest("etcd's API has no keyspaces: leave the api or the keyspace unset");
  }
  SpaceQuery query{.is_node = true,
                   .only_etcd = request.api() == v1::API_ETCD,
                   .only_keys = request.api() == v1::API_FIRN,
                   .keyspace = request.keyspace(),
                   .prefix = request.prefix(),
                   .depth = static_cast<int>(request.depth()),
                   .separators = request.separators()};
  query.limit = request.limit() == 0 ? query.limit : request.limit();
  return query;
}

}  // namespace firn::server
