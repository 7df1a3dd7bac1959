// SPDX-License-Identifier: Apache-2.0
#include "client/database/data_calls.h"

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "base/check.h"
#include "client/database/call_specs.h"
#include "client/database/errors.h"
#include "client/database/member_snapshot.h"
#include "client/database/requests.h"
#include "client/database/responses.h"

namespace firn::client {
namespace {

// A snapshot's release that travels with a request. It goes back to the queue unless the snapshot's
// member answers that request.
class CarriedRelease {
 public:
  CarriedRelease(ClusterLink& link, std::optional<SnapshotName> name)
      : leases_(link.leases()), name_(std::move(name)) {}
  ~CarriedRelease() {
    if (name_) {
      leases_.ReleaseSnapshot(*std::move(name_));
    }
  }
  CarriedRelease(const CarriedRelease&) = delete;
  CarriedRelease& operator=(const CarriedRelease&) = delete;

  std::span<const std::string> tokens() const {
    return name_ ? std::span(&name_->token, 1) : std::span<const std::string>();
  }
  void OnAnswer(const ClusterLink::Answer& answer) {
    if (name_ && name_->endpoint == answer.endpoint) {
      name_.reset();
    }
  }

 private:
  Leases& leases_;
  std::optional<SnapshotName> name_;
};

std::optional<SnapshotName> NextRelease(ClusterLink& link) {
  Leases& leases = link.leases();
  return leases.has_releases() ? leases.TakeRelease(link.next_endpoint()) : std::nullopt;
}

Error InheritedSnapshot() {
  return {ErrorCode::kClosed,
          "the snapshot belongs to the parent of this forked process: start again with a new one"};
}

// Fills in all but the snapshot.
Result<DecodedRead> DecodeInto(remote::ReadResponse& response, ClusterLink::Answer& answer,
                               const remote::ReadRequest& request) {
  response.buffer = std::make_shared<const std::string>(std::move(answer.response));
  Result<DecodedRead> read = FromMember(answer, DecodeRead(*response.buffer, request));
  if (read) {
    response.results.swap(read->results);
    response.point = read->point;
  }
  return read;
}

Result<remote::ReadResponse> ReadAnyMember(const SharedLink& shared,
                                           const remote::ReadRequest& request,
                                           std::uint64_t hold_id,
                                           std::chrono::nanoseconds time_spent = {}) {
  ClusterLink& link = **shared;
  // A release would have to wait for the hold.
  CarriedRelease release(link, hold_id == 0 ? NextRelease(link) : std::nullopt);
  const LeaseFields leases{.hold_id = hold_id,
                           .hold_timeout = Leases::HoldTimeout(request.hold_limit),
                           .releases = release.tokens()};
  const auto encode = [&](const RequestTag&) { return EncodeRead(request, leases); };
  const MethodInfo method{.path = kReadMethod.path, .is_local = hold_id == 0};
  FIRN_TRY_ASSIGN(ClusterLink::Answer answer, link.Call(method, encode, time_spent));
  release.OnAnswer(answer);
  remote::ReadResponse response;
  FIRN_TRY_ASSIGN(const DecodedRead read, DecodeInto(response, answer, request));
  if (!read.snapshot.empty()) {
    response.snapshot = std::make_shared<MemberSnapshot>(
        shared, SnapshotName{std::move(answer.endpoint), std::string(read.snapshot)},
        read.snapshot_timeout, hold_id);
  }
  return response;
}

// Members have lower limits, but the lengths in a larger message could overflow.
Result<void> CheckCommitSize(const remote::CommitRequest& request) {
  constexpr std::size_t kMessageBytesMax = std::size_t{1} << 31;
  std::size_t bytes = 0;
  for (const remote::Mutation& mutation : request.mutations) {
    bytes += mutation.key.size() + mutation.value.size();
  }
  if (bytes >= kMessageBytesMax) {
    return Error{ErrorCode::kInvalidArgument, "commit of " + std::to_string(bytes) +
                                                  " bytes is too large for a cluster; split it"};
  }
  return {};
}

Result<ClusterLink::Answer> CommitAtLeader(ClusterLink& link, const remote::CommitRequest& request,
                                           const LeaseFields& leases,
                                           std::chrono::nanoseconds time_spent) {
  FIRN_TRY(CheckCommitSize(request));
  const auto encode = [&](const RequestTag& tag) {
    return WithRequestId(EncodeCommit(request, leases), RequestIdField::kCommit, tag);
  };
  const MethodInfo method = request.mutations.empty() ? kCommitMethod : AsWrite(kCommitMethod);
  return link.Call(method, encode, time_spent);
}

Result<std::uint64_t> CommitAlone(ClusterLink& link, const remote::CommitRequest& request,
                                  std::chrono::nanoseconds time_spent) {
  auto* const snapshot = static_cast<MemberSnapshot*>(request.snapshot);
  if (snapshot != nullptr && snapshot->is_inherited()) {
    return InheritedSnapshot();
  }
  const bool releases =
      snapshot != nullptr && request.releases_snapshot && snapshot->ClaimRelease();
  CarriedRelease release(link, releases ? snapshot->name() : NextRelease(link));
  const std::uint64_t hold_id = snapshot == nullptr ? 0 : snapshot->ClaimHold();
  const Result<ClusterLink::Answer> committed =
      CommitAtLeader(link, request, {.hold_id = hold_id, .releases = release.tokens()}, time_spent);
  if (hold_id != 0) {
    const bool has_ended = committed || committed.error().code == ErrorCode::kConflict;
    has_ended ? link.leases().ForgetHold(hold_id) : link.leases().ReleaseHold(hold_id);
  }
  if (!committed) {
    return committed.error();
  }
  release.OnAnswer(*committed);
  return DecodeCommitRevision(committed->response);
}

// Larger operations gain little from a group, and would delay it.
constexpr std::size_t kGroupedBytesMax = 4 << 10;

bool IsPlainGet(const remote::ReadRequest& request) {
  return request.opens == remote::ReadRequest::Opens::kNever && request.queries.size() == 1 &&
         request.queries.front().span.is_key &&
         request.queries.front().span.lower.size() <= kGroupedBytesMax;
}

// A batch keeps its own commit, whose bounds a stream of changes shows. An append may have to wait
// for the disk, because the members check the size of its value.
bool IsPlainWrite(const remote::CommitRequest& request) {
  using enum BatchEntry::Kind;
  if (request.snapshot != nullptr || !request.checks.empty() || request.mutations.size() != 1) {
    return false;
  }
  const remote::Mutation& mutation = request.mutations.front();
  return (mutation.kind == kPut || mutation.kind == kDelete || mutation.kind == kAdd) &&
         mutation.key.size() + mutation.value.size() <= kGroupedBytesMax;
}

Result<remote::ReadResponse> GetInGroup(const SharedLink& shared,
                                        const remote::ReadRequest& request) {
  CallGrouper& gets = (*shared)->gets();
  CallGrouper::Caller caller(
      gets, [&](std::string& parts) { AppendQuery(parts, request.queries.front()); });
  FIRN_TRY_ASSIGN(const GroupReply* const reply, caller.Await());
  if (reply != nullptr && reply->read.results.size() == caller.group_size()) {
    if (Result<DecodedRead> read = DecodeRead(reply->read.results[caller.index()], request)) {
      return remote::ReadResponse{
          .results = std::move(read->results), .point = reply->read.point, .buffer = reply->buffer};
    }
    gets.Pause();  // Large values have filled the page before this key.
  }
  return ReadAnyMember(shared, request, 0, caller.time_spent());
}

Result<std::uint64_t> WriteInGroup(ClusterLink& link, const remote::CommitRequest& request) {
  CallGrouper::Caller caller(
      link.writes(), [&](std::string& parts) { AppendMutation(parts, request.mutations.front()); });
  FIRN_TRY_ASSIGN(const GroupReply* const reply, caller.Await());
  return reply != nullptr ? Result<std::uint64_t>(reply->revision)
                          : CommitAlone(link, request, caller.time_spent());
}

}  // namespace

Result<remote::ReadResponse> ReadCurrent(const SharedLink& shared,
                                         const remote::ReadRequest& request) {
  if (request.hold.empty()) {
    return IsPlainGet(request) && (*shared)->may_group() ? GetInGroup(shared, request)
                                                         : ReadAnyMember(shared, request, 0);
  }
  FIRN_CHECK(request.opens == remote::ReadRequest::Opens::kAlways);
  Leases& leases = (*shared)->leases();
  const std::uint64_t hold_id = leases.NewHoldId();
  Result<remote::ReadResponse> response = ReadAnyMember(shared, request, hold_id);
  response ? leases.RenewHold(hold_id, request.hold_limit) : leases.ReleaseHold(hold_id);
  return response;
}

Result<remote::ReadResponse> ReadSnapshot(const remote::ReadRequest& request) {
  const auto& snapshot = static_cast<const MemberSnapshot&>(*request.snapshot);
  if (snapshot.is_inherited()) {
    return InheritedSnapshot();
  }
  ClusterLink& link = snapshot.link();
  const SnapshotName& name = snapshot.name();
  CarriedRelease release(link, link.leases().TakeRelease(name.endpoint));
  const LeaseFields leases{.snapshot = name.token, .releases = release.tokens()};
  const auto encode = [&](const RequestTag&) { return EncodeRead(request, leases); };
  FIRN_TRY_ASSIGN(ClusterLink::Answer answer,
                  link.ReadAt(name.endpoint, encode, request.can_restart));
  release.OnAnswer(answer);
  remote::ReadResponse response;
  FIRN_TRY(DecodeInto(response, answer, request));
  return response;
}

Result<std::uint64_t> SendCommit(ClusterLink& link, const remote::CommitRequest& request) {
  return IsPlainWrite(request) && link.may_group() ? WriteInGroup(link, request)
                                                   : CommitAlone(link, request, {});
}

}  // namespace firn::client
