// SPDX-License-Identifier: Apache-2.0
#include "server/firn/keyspace_call.h"

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <variant>

#include "base/check.h"
#include "server/firn/database_validation.h"
#include "server/firn/span_access.h"
#include "server/firn/token_owners.h"
#include "server/member/replica_failure.h"

namespace firn::server {

Access::Denial MayChangeKeyspace(const Access& access, const v1::KeyspaceRequest& request) {
  const std::string& name = request.has_open() ? request.open().name() : request.drop().name();
  return request.has_configure() ? access.MayAdminister()
                                 : MayAccess(access, etcd::Permission::Kind::kWrite, name);
}

void KeyspaceCall::Start() {
  change_ = Validate(request_, service_.limits);
  if (const auto* error = std::get_if<RpcError>(&change_)) {
    return call().End(StatusOf(*error));
  }
  if (request_.list().snapshot().empty()) {
    return ReadCurrent({}, call().is_fresh() && !has_changed_);
  }
  const auto state = service_.snapshots.Use(request_.list().snapshot(), call().access().user());
  if (const auto* error = std::get_if<RpcError>(&state)) {
    return AskOwner(service_, call(), {request_.list().snapshot(), *error}, request_,
                    std::bind_front(&CallContext::End, &call()));
  }
  ReadPinned(std::get<PinnedState>(state));
}

std::optional<RpcError> KeyspaceCall::Read(const StoreView& view) {
  if (request_.has_open()) {
    return ReadOpened(view);
  }
  const Result<DatabaseRow> database = view.ReadDatabase();
  if (!database) {
    return RpcErrorOf(database.error());
  }
  if (request_.has_drop()) {  // If the keyspace is gone, only the log knows who dropped it.
    needs_change_ = true;
    return database->has_keyspaces ? std::nullopt
                                   : std::optional(KeyspaceNotFound(request_.drop().name()));
  }
  const std::chrono::milliseconds kept = database->keep_changes_for;
  const v1::DatabaseOptions& wanted = request_.configure();
  response_.mutable_database()->set_keep_changes_for_ms(static_cast<std::uint64_t>(kept.count()));
  needs_change_ = wanted.has_keep_changes_for_ms()
                      ? MillisecondsOf(wanted.keep_changes_for_ms()) != kept
                      : MillisecondsOf(wanted.keep_changes_at_least_ms()) > kept;
  if (const Result<void> listed = request_.has_list() ? ReadList(view) : Result<void>(); !listed) {
    return RpcErrorOf(listed.error());
  }
  call().Reserve(response_.ByteSizeLong());
  return std::nullopt;
}

std::optional<RpcError> KeyspaceCall::ReadOpened(const StoreView& view) {
  const v1::KeyspaceRequest::Open& open = request_.open();
  const Result<std::optional<KeyspaceRow>> found = view.FindKeyspace(open.name());
  if (!found) {
    return RpcErrorOf(found.error());
  }
  const std::optional<KeyspaceRow>& row = *found;
  needs_change_ = !row || row->With(OptionsOf(open.options())) != *row;
  if (row) {
    SetKeyspaceInfo(open.name(), *row, *response_.add_keyspaces());
  } else if (!open.create_if_missing() || has_changed_) {
    RpcError error = KeyspaceNotFound(open.name());
    error.effect = has_changed_ ? rpc::Effect::kPossiblyApplied : error.effect;
    return error;
  }
  return std::nullopt;
}

Result<void> KeyspaceCall::ReadList(const StoreView& view) {
  constexpr int kPageKeyspaces = 1'000;
  for (std::string after = request_.list().after_name(); !call().IsAbandoned();) {
    FIRN_TRY_ASSIGN(const auto keyspaces, view.ListKeyspaces(after, kPageKeyspaces));
    for (const auto& [name, row] : keyspaces) {
      if (call().access().MayUseKeyspace(name) != Access::Denial::kNone) {
        response_.set_has_hidden(true);
        continue;
      }
      if (response_.keyspaces_size() == kPageKeyspaces) {
        response_.set_has_more(true);
        return {};
      }
      SetKeyspaceInfo(name, row, *response_.add_keyspaces());
    }
    if (keyspaces.size() < kPageKeyspaces) {
      break;
    }
    after = keyspaces.back().name;
  }
  return {};
}

void KeyspaceCall::Finish(const PinnedState&) {
  if (!needs_change_ || has_changed_) {
    return call().End({});
  }
  const Access& access = call().access();
  if (const auto denial = MayChangeKeyspace(access, request_); denial != Access::Denial::kNone) {
    const BoundMethod& method = call().method();
    return call().End(
        method.guard->Refuse(method.guarded, call().GetCredentials(), access, denial).status);
  }
  Submit(service_, call(), change_);
}

// The error of a read would claim that the request had no effect.
void KeyspaceCall::Fail(const rpc::RpcStatus& status) {
  call().End(has_changed_ && status.code != rpc::RpcCode::kNotFound
                 ? StatusOfFailure(CommandStatus::kUnknown, RequestKind::kWrite, service_.replica)
                 : status);
}

void KeyspaceCall::OnOutcome(CallContext& call, const Outcome& outcome) {
  if (const std::optional<RpcError> error = Answer(outcome, response_)) {
    return Reject(*error);
  }
  has_changed_ = true;
  call.NoteApplied();
  request_.has_drop() ? call.End({}) : ReadCurrent({}, false);
}

}  // namespace firn::server
