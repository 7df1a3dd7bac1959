// SPDX-License-Identifier: Apache-2.0
//
// What a relayed request and its response carry besides their protobuf messages
// (docs/internals/protocol/peer.md, "Relayed calls"). Each is a head, which the message follows.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "rpc/rpc_status.h"
#include "server/access/credentials.h"

namespace firn::server {

struct RelayRequestHead {
  std::string path;         // Of the method.
  Credentials credentials;  // As the client has presented them, without a node proof.
};

std::string EncodeRelayHead(const RelayRequestHead& head);
std::string EncodeRelayHead(const rpc::RpcStatus& status);

// These remove the head from `bytes`, or return nullopt if it is malformed.
std::optional<RelayRequestHead> TakeRelayRequestHead(std::string& bytes);
std::optional<rpc::RpcStatus> TakeRelayResponseHead(std::string& bytes);

}  // namespace firn::server
