// SPDX-License-Identifier: Apache-2.0
#include "client/database/data_calls.h"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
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
#include "client/database/response_scope.h"
#include "client/database/responses.h"

namespace firn::client {
namespace {

std::optional<SnapshotName> NextRelease(ClusterLink& link) {
  Leases& leases = link.leases();
  return leases.has_releases() ? leases.TakeRelease(link.next_endpoint()) : std::nullopt;
}

Error InheritedSnapshot() {
  return {ErrorCode::kClosed,
          "the snapshot belongs to the parent of this forked process: start again with a new one"};
}

// The caller's side of an operation. It owns the link, so the link never ends on the transport's
// thread. In a forked child, it leaves everything to the parent. It lives on the heap, and other
// threads never follow its reference to the caller's request: see InterruptCheck.
template <typename T>
class PendingOperation : public remote::Pending<T> {
 public:
  using Callback = typename remote::Pending<T>::Callback;

  explicit PendingOperation(SharedLink shared) : shared_(std::move(shared)) {}

  void Start(Callback callback) {
    callback_ = std::move(callback);
    link().Submit(operation_);
  }

  // Requests and cancellations that begin inside Await need no other thread.
  Result<T> SubmitAndWait() {
    return AwaitAfter([this] {
      link().Submit(operation_);
      link().SendSubmitted();
    });
  }

  void Send() final {
    if (!shared_->is_inherited()) {
      link().SendSubmitted();
    }
  }

  void SendFromLoop(const std::shared_ptr<SocketWatcher>& watcher) final {
    if (!shared_->is_inherited()) {
      link().transport().PollOnce([this] { link().SendSubmitted(); }, watcher);
    }
  }

  Result<T> Await() final {
    return AwaitAfter([] {});
  }

  void Cancel() final {
    if (!shared_->is_inherited()) {
      operation_->Cancel();
    }
  }

  void Postpone(std::function<void()> rest) final { rest_of_callback_ = std::move(rest); }

 protected:
  ClusterLink& link() const { return **shared_; }
  const SharedLink& shared_link() const { return shared_; }
  Result<ClusterLink::Answer>& answer() { return answer_; }

  // A snapshot's release travels with the request. It goes back to the leases unless the snapshot's
  // member answers that request.
  std::span<const std::string> Carry(std::optional<SnapshotName> release) {
    release_ = std::move(release);
    return release_ ? std::span(&release_->token, 1) : std::span<const std::string>();
  }

  void Prepare(Operation::Request request) {
    operation_ = link().NewOperation(
        std::move(request),
        [this](Result<ClusterLink::Answer> answer) { OnEnd(std::move(answer)); });
    waiter_.is_write = operation_->is_write();
  }

  // The most derived destructor must call this, because the operation uses its members.
  void CancelAndWait() {
    if (!shared_->is_inherited() && MustWait()) {
      is_over_ = link().transport().Await(waiter_, [this] { operation_->Cancel(); }, nullptr);
    }
  }

 private:
  // An operation that ends before its owner waits costs the transport no notification.
  enum class State : std::uint8_t { kRunning, kAwaited, kEnded };

  bool MustWait() {
    if (!std::exchange(is_awaited_, true)) {
      is_over_ = state_.exchange(State::kAwaited) == State::kEnded;
    }
    return !is_over_;
  }

  Result<T> AwaitAfter(const std::function<void()>& start) {
    if (!shared_->is_inherited() && MustWait()) {
      is_over_ = link().transport().Await(waiter_, start, link().interrupt_check());
    }
    if (!is_over_ && shared_->is_inherited()) {
      const bool is_write = operation_->is_write();
      return CallErrors(is_write).ErrorOf(
          {is_write ? FailureKind::kUnknownOutcome : FailureKind::kUnavailable, kInterrupted});
    }
    CancelAndWait();
    return this->Take();
  }

  // It runs at the end, so that no hold depends on when the caller takes the outcome.
  virtual void UpdateHold() = 0;

  void OnEnd(Result<ClusterLink::Answer> answer) {
    answer_ = std::move(answer);
    UpdateHold();
    if (release_ && (!answer_ || answer_->endpoint != release_->endpoint)) {
      link().leases().ReleaseSnapshot(*std::move(release_));
    }
    if (callback_) {
      callback_(*this);
    }
    if (!rest_of_callback_) {
      return NoteEnd();
    }
    ResponseScope::AtEnd([this] {
      rest_of_callback_();
      NoteEnd();
    });
  }

  void NoteEnd() {
    if (state_.exchange(State::kEnded) == State::kAwaited) {
      link().transport().Notify(waiter_);
    }
  }

  const SharedLink shared_;
  OperationPtr operation_;
  Callback callback_;
  std::function<void()> rest_of_callback_;
  std::optional<SnapshotName> release_;
  Result<ClusterLink::Answer> answer_{ClusterLink::Answer()};
  Waiter waiter_;
  std::atomic<State> state_{State::kRunning};
  bool is_awaited_ = false;
  bool is_over_ = false;
};

class ReadInFlight final : public PendingOperation<remote::ReadResponse> {
 public:
  ReadInFlight(SharedLink shared, const remote::ReadRequest& request)
      : PendingOperation(std::move(shared)), request_(request), hold_limit_(request.hold_limit) {
    Operation::Request own{.method = kReadMethod};
    own.method.is_paged = request.page_bytes != 0;
    LeaseFields leases;
    if (request.snapshot != nullptr) {
      const SnapshotName& name = static_cast<const MemberSnapshot&>(*request.snapshot).name();
      leases = {.snapshot = name.token,
                .releases = Carry(link().leases().TakeRelease(name.endpoint))};
      own.snapshot_member = name.endpoint;
      own.can_restart = request.can_restart;
    } else if (request.hold.empty()) {
      own.method.is_local = true;
      own.may_share = true;
      leases = {.releases = Carry(NextRelease(link()))};
    } else {  // It may wait for long, so it shares no call and carries no release.
      FIRN_CHECK(request.opens == remote::ReadRequest::Opens::kAlways);
      hold_id_ = link().leases().NewHoldId();
      leases = {.hold_id = hold_id_, .hold_timeout = Leases::HoldTimeout(hold_limit_)};
    }
    own.bytes = EncodeRead(request, leases);
    Prepare(std::move(own));
  }
  // If the outcome was not taken, taking it here releases its snapshot and its hold.
  ~ReadInFlight() override {
    CancelAndWait();
    if (!is_taken_ && !shared_link()->is_inherited()) {
      static_cast<void>(Take());
    }
  }

  Result<remote::ReadResponse> Take() override {
    is_taken_ = true;
    FIRN_TRY_ASSIGN(ClusterLink::Answer own, std::move(answer()));
    auto buffer = std::make_shared<const std::string>(std::move(own.response));
    Result<DecodedRead> read = FromMember(own, DecodeRead(*buffer, request_));
    if (!read) {
      if (hold_id_ != 0) {
        link().leases().ReleaseHold(hold_id_);
      }
      return read.error();
    }
    remote::ReadResponse response{.results = std::move(read->results),
                                  .point = read->point,
                                  .buffer = std::move(buffer),
                                  .changes = std::move(read->changes),
                                  .clock_min_ms = read->clock_min_ms,
                                  .clock_max_ms = read->clock_max_ms};
    if (response.changes) {
      response.changes->buffer = response.buffer;
    }
    if (request_.snapshot == nullptr && !read->snapshot.empty()) {
      response.snapshot = std::make_shared<MemberSnapshot>(
          shared_link(), SnapshotName{std::move(own.endpoint), std::string(read->snapshot)},
          read->snapshot_timeout, hold_id_);
    }
    return response;
  }

 private:
  void UpdateHold() override {
    if (const std::uint64_t id = hold_id_; id != 0) {
      answer() ? link().leases().RenewHold(id, hold_limit_) : link().leases().ReleaseHold(id);
    }
  }

  const remote::ReadRequest& request_;
  const std::chrono::milliseconds hold_limit_;
  std::uint64_t hold_id_ = 0;
  bool is_taken_ = false;
};

std::size_t BytesOfMutations(const remote::CommitRequest& request) {
  std::size_t bytes = 0;
  for (const remote::Mutation& mutation : request.mutations) {
    bytes += mutation.key.size() + mutation.value.size();
  }
  return bytes;
}

// Members have lower limits, but the lengths in a larger message could overflow.
Result<void> CheckCommitRequest(const remote::CommitRequest& request) {
  constexpr std::size_t kMessageBytesMax = std::size_t{1} << 31;
  if (request.snapshot != nullptr &&
      static_cast<MemberSnapshot*>(request.snapshot)->is_inherited()) {
    return InheritedSnapshot();
  }
  if (const std::size_t bytes = BytesOfMutations(request); bytes >= kMessageBytesMax) {
    return Error{ErrorCode::kInvalidArgument, "commit of " + std::to_string(bytes) +
                                                  " bytes is too large for a cluster; split it"};
  }
  return {};
}

class CommitInFlight final : public PendingOperation<remote::CommitResponse> {
 public:
  // A commit without mutations needs no session, so it stays out of calls that have one.
  CommitInFlight(SharedLink shared, const remote::CommitRequest& request)
      : PendingOperation(std::move(shared)) {
    auto* const snapshot = static_cast<MemberSnapshot*>(request.snapshot);
    const bool releases =
        snapshot != nullptr && request.releases_snapshot && snapshot->ClaimRelease();
    hold_id_ = snapshot == nullptr ? 0 : snapshot->ClaimHold();
    const LeaseFields leases{.hold_id = hold_id_,
                             .releases = Carry(releases ? snapshot->name() : NextRelease(link()))};
    const bool is_write = !request.mutations.empty();
    Prepare({.method = is_write ? AsWrite(kCommitMethod) : kCommitMethod,
             .bytes = EncodeCommit(request, leases),
             .may_share = is_write,
             .ends_hold = hold_id_ != 0});
  }
  ~CommitInFlight() override { CancelAndWait(); }

  Result<remote::CommitResponse> Take() override {
    if (!answer()) {
      return answer().error();
    }
    return DecodeCommitResponse(answer()->response);
  }

 private:
  void UpdateHold() override {
    if (const std::uint64_t id = hold_id_; id != 0) {
      const bool has_ended = answer() || answer().error().code == ErrorCode::kConflict;
      has_ended ? link().leases().ForgetHold(id) : link().leases().ReleaseHold(id);
    }
  }

  std::uint64_t hold_id_ = 0;
};

}  // namespace

Result<SharedLink> LinkOfSnapshot(const remote::ServerSnapshot& snapshot) {
  const auto& own = static_cast<const MemberSnapshot&>(snapshot);
  if (own.is_inherited()) {
    return InheritedSnapshot();
  }
  return own.shared_link();
}

Result<remote::ReadResponse> AwaitRead(SharedLink link, const remote::ReadRequest& request) {
  return std::make_unique<ReadInFlight>(std::move(link), request)->SubmitAndWait();
}

Result<remote::CommitResponse> AwaitCommit(SharedLink link, const remote::CommitRequest& request) {
  FIRN_TRY(CheckCommitRequest(request));
  return std::make_unique<CommitInFlight>(std::move(link), request)->SubmitAndWait();
}

std::unique_ptr<remote::PendingRead> SubmitRead(SharedLink link, const remote::ReadRequest& request,
                                                remote::PendingRead::Callback callback) {
  auto read = std::make_unique<ReadInFlight>(std::move(link), request);
  read->Start(std::move(callback));
  return read;
}

Result<std::unique_ptr<remote::PendingCommit>> SubmitCommit(
    SharedLink link, const remote::CommitRequest& request,
    remote::PendingCommit::Callback callback) {
  FIRN_TRY(CheckCommitRequest(request));
  auto commit = std::make_unique<CommitInFlight>(std::move(link), request);
  commit->Start(std::move(callback));
  return std::unique_ptr<remote::PendingCommit>(std::move(commit));
}

}  // namespace firn::client
