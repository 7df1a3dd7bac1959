// SPDX-License-Identifier: Apache-2.0
//
// A snapshot or a paged scan lives on one member, its owner, which its token names. Any other
// member passes the calls with that token to the owner (I-S19). A relayed request has only tokens
// of the member that gets it, so it is never passed on. Thread-safe.
#pragma once

#include <google/protobuf/message.h>
#include <google/protobuf/repeated_ptr_field.h>

#include <functional>
#include <string>
#include <string_view>

#include "server/firn/key_service.h"
#include "server/member/rpc_error.h"

namespace firn::server {

struct DatabaseService;

// Whether other members pass calls of this method to this one.
bool IsRelayedMethod(std::string_view path);

struct RefusedToken {
  std::string_view token;
  const RpcError& refusal;  // Why this member cannot use it.
};
// Has the token's owner answer `request`, and calls `then` with the result, on any thread. That is
// the refusal if no other member can answer. It may restart the call instead, to get more memory.
void AskOwner(const KeyService& service, CallContext& call, const RefusedToken& refused,
              const google::protobuf::Message& request,
              std::function<void(const rpc::RpcStatus&)> then);

using SnapshotTokens = google::protobuf::RepeatedPtrField<std::string>;

// These act for the call's user, wherever the snapshots live. They wait for no other member, and
// do not use the call after they return.
void RenewSnapshots(DatabaseService& service, CallContext& call, const SnapshotTokens& tokens);
void ReleaseSnapshots(DatabaseService& service, CallContext& call, const SnapshotTokens& tokens,
                      std::string_view except = {});

}  // namespace firn::server
