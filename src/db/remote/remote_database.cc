// SPDX-License-Identifier: Apache-2.0
#include "db/remote/remote_database.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "db/remote/hold.h"
#include "db/remote/mutations.h"

namespace firn::remote {
namespace {

// A handle does not follow its keyspace's name. The client cannot tell an undo from a new keyspace,
// which another program may own, and a transaction must not check its reads against other keys.
template <typename T>
Result<T> WithAdviceAfterDrop(Result<T> result) {
  if (result || result.error().code != ErrorCode::kNotFound) {
    return result;
  }
  return Error{ErrorCode::kNotFound,
               result.error().context +
                   "; a handle does not follow a keyspace that was created again, as by 'firn "
                   "undo': open the keyspace or its URL again"};
}

// A member of release 0.6.0 can only say that it does not know a field.
Error WithAdviceForIncrement(Error error) {
  if (error.code == ErrorCode::kUnsupported) {
    error.context +=
        "; until every member is upgraded, replace the increment by an add and a get in a "
        "transaction";
  }
  return error;
}

// A blocking caller waits in the connection, which then needs no other thread.
template <typename T, typename Request>
Task<T> CallOn(Connection& connection, Result<T> (Connection::*blocking)(const Request&),
               const Request& request) {
  TaskRunner* const runner = co_await CurrentRunner();
  if (runner == nullptr) {
    co_return WithAdviceAfterDrop((connection.*blocking)(request));
  }
  if (runner->is_cancelled()) {
    co_return CancelledCall();
  }
  InFlight<T> call;
  FIRN_CO_TRY(call.Start(connection, request));
  co_return WithAdviceAfterDrop(co_await call.Outcome());
}

// An early read that failed before it was needed says nothing about the present.
Task<ReadResponse> FinishEarlyRead(Connection& connection, const ReadRequest& request,
                                   InFlight<ReadResponse>& early) {
  const bool is_old = early.has_ended();
  Result<ReadResponse> response = co_await early.Outcome();
  if (response || !is_old) {
    co_return WithAdviceAfterDrop(std::move(response));
  }
  co_return co_await CallOn(connection, &Connection::Read, request);
}

// The user may lack the permission for the mirror's keys, or the member may lack the feature. That
// must not fail the read.
Task<ReadResponse> ReadAndCatchUp(Connection& connection, const ReadRequest& request,
                                  Mirror& mirror) {
  const CallStart start = mirror.BeginCall();
  ReadRequest asking = request;
  asking.changes = start.copy != 0 && !mirror.IsOutpaced() ? &start.position : nullptr;
  Result<ReadResponse> response = co_await CallOn(connection, &Connection::Read, asking);
  if (!response && asking.changes != nullptr &&
      (response.error().code == ErrorCode::kInvalidArgument ||
       response.error().code == ErrorCode::kUnsupported)) {
    asking.changes = nullptr;
    response = co_await CallOn(connection, &Connection::Read, asking);
  }
  if (response) {
    mirror.NoteRead(start, asking.changes != nullptr, *response);
  }
  co_return response;
}

}  // namespace

RemoteDatabase::RemoteDatabase(Setup setup)
    : setup_(std::move(setup)),
      mirror_(setup_.mirror
                  ? std::make_unique<ProcessMirror>(connection(), *setup_.mirror, setup_.on_event)
                  : nullptr) {}

Result<Keyspaces::Reference> OpenKeyspaceOn(Connection& connection, std::string_view name,
                                            bool may_create, const KeyspaceOptions& options) {
  FIRN_TRY_ASSIGN(const KeyspaceInfo info, connection.OpenKeyspace(name, may_create, options));
  auto keyspace = std::make_shared<internal::Keyspace>(std::string(name), info.number);
  keyspace->expire_after_ms =
      static_cast<std::int64_t>(std::min<std::uint64_t>(info.expire_after_ms, INT64_MAX));
  return keyspace;
}

Result<void> RemoteDatabase::CheckOpen() const {
  return is_closed_ ? Error{ErrorCode::kClosed, "the database is closed"} : Result<void>();
}

Result<void> RemoteDatabase::CheckWritable() const {
  FIRN_TRY(CheckOpen());
  return setup_.is_read_only ? Error{ErrorCode::kReadOnly, "the database was opened read-only"}
                             : Result<void>();
}

void RemoteDatabase::Close() {
  if (!is_closed_.exchange(true)) {
    if (mirror_ != nullptr) {
      mirror_->Close();
    }
    connection().Close();
  }
}

void RemoteDatabase::Report(const Event& event) const {
  if (setup_.on_event) {
    setup_.on_event(event);
  }
}

// A read-only database opens the keyspace as it is.
Result<Keyspaces::Reference> RemoteDatabase::OpenKeyspace(std::string_view name,
                                                          const KeyspaceOptions& options) const {
  FIRN_TRY(CheckOpen());
  const bool may_write = !setup_.is_read_only;
  return OpenKeyspaceOn(connection(), name, may_write, may_write ? options : KeyspaceOptions{});
}

Task<bool> RemoteDatabase::HasKeyspace(KeyspaceId keyspace) const {
  if (keyspace.number == 0) {
    co_return true;
  }
  const auto job = [&] { return connection().OpenKeyspace(keyspace.name, false, {}); };
  const Result<KeyspaceInfo> info = co_await Offload(JobKind::kOther, job);
  if (!info && info.error().code != ErrorCode::kNotFound) {
    co_return info.error();
  }
  co_return info && info->number == keyspace.number;
}

Result<void> RemoteDatabase::DropKeyspace(std::string_view name) const {
  FIRN_TRY(CheckWritable());
  FIRN_TRY_ASSIGN(const KeyspaceInfo info,
                  connection().OpenKeyspace(name, /*may_create=*/false, {}));
  Result<void> dropped = connection().DropKeyspace({name, info.number});
  CatchUp();
  return dropped;
}

Result<WriteOutcome> RemoteDatabase::Settle(std::string_view write_id) const {
  Result<WriteOutcome> outcome = connection().Settle(write_id);
  CatchUp();
  return outcome;
}

void RemoteDatabase::CatchUp() const {
  if (Mirror* const own = mirror()) {
    own->Doubt();
  }
}

Task<ReadResponse> RemoteDatabase::Read(const ReadRequest& request,
                                        InFlight<ReadResponse>* early) const {
  Mirror* const own = mirror();
  if (own != nullptr && !request.queries.empty()) {
    own->CountRead(Mirror::Place::kRemote);
  }
  if (own != nullptr && request.snapshot == nullptr) {
    return ReadAndCatchUp(connection(), request, *own);
  }
  return early != nullptr ? FinishEarlyRead(connection(), request, *early)
                          : CallOn(connection(), &Connection::Read, request);
}

Task<void> RemoteDatabase::Write(std::vector<Mutation> mutations, WriteOptions options) const {
  FIRN_CO_TRY(ApplyWriteOptions(options, mutations));
  const CommitRequest request{.mutations = std::move(mutations)};
  FIRN_CO_TRY(co_await Commit(request));
  co_return {};
}

Task<std::int64_t> RemoteDatabase::Increment(KeyspaceId keyspace, std::string_view key,
                                             std::int64_t number, WriteOptions options) const {
  std::vector<Mutation> mutations{{.keyspace = keyspace,
                                   .kind = BatchEntry::Kind::kAdd,
                                   .key = key,
                                   .delta = number,
                                   .returns_sum = true}};
  FIRN_CO_TRY_ASSIGN(const auto sums, co_await WriteForSums(std::move(mutations), options));
  co_return sums.front();
}

Task<std::vector<std::int64_t>> RemoteDatabase::WriteForSums(std::vector<Mutation> mutations,
                                                             WriteOptions options) const {
  FIRN_CO_TRY(ApplyWriteOptions(options, mutations));
  const CommitRequest request{.mutations = std::move(mutations)};
  const Result<CommitResponse> response = co_await Commit(request);
  if (!response) {
    co_return WithAdviceForIncrement(response.error());
  }
  if (std::ssize(response->sums) !=
      std::ranges::count_if(request.mutations, &Mutation::returns_sum)) {
    co_return Error{ErrorCode::kCorruption,
                    "malformed response: the increment was applied, but its sum is missing; check "
                    "the member, and any proxy in front of it"};
  }
  co_return response->sums;
}

Task<CommitResponse> RemoteDatabase::Commit(const CommitRequest& request) const {
  FIRN_CO_TRY(CheckWritable());
  Hold::MakeWayFor(request);
  const CallStart start = mirror_ != nullptr ? mirror()->BeginCall() : CallStart();
  Result<CommitResponse> response = co_await CallOn(connection(), &Connection::Commit, request);
  if (Mirror* const own = mirror()) {
    own->NoteCommit(start, request, response);
  }
  co_return response;
}

}  // namespace firn::remote
