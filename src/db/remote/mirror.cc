// SPDX-License-Identifier: Apache-2.0
#include "db/remote/mirror.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "db/remote/mirror_reads.h"
#include "db/remote/spans.h"

namespace firn::remote {

Mirror::Mirror(MirroredKeys keys, std::chrono::milliseconds lag, const Clock& clock)
    : keys_(std::move(keys)), lag_(lag), clock_(clock) {}

const SharedMirrorState& Mirror::Refresh(ThreadState& own) {
  if (own.version != version_) {
    SharedMirrorState old;  // Its destructor may be slow.
    const MutexLock lock(state_mutex_);
    own.version = version_;
    old = std::exchange(own.state, state_);
  }
  return own.state;
}

SharedMirrorState Mirror::NewestState() {
  ThreadState& own = threads_.OfThisThread();
  const MutexLock lock(own.mutex);
  return Refresh(own);
}

// The lag counts from before the question was sent, so no delay of the answer or of this process
// can stretch it.
bool Mirror::IsWithinLag(const MirrorState& state, std::chrono::nanoseconds now) const {
  return now <= state.confirmed.asked_at + lag_;
}

bool Mirror::IsReadable(const MirrorState& state, std::chrono::nanoseconds now) const {
  return IsWithinLag(state, now) && state.point.revision >= seen_revision_ &&
         state.confirmed.settled_doubts == doubts_;
}

bool Mirror::GetLatest(const KeyspaceId& keyspace, std::span<const std::string_view> keys,
                       ReadMode mode, std::span<std::optional<std::string>> values) {
  const std::chrono::nanoseconds now = clock_.Now();
  ThreadState& own = threads_.OfThisThread();
  const MutexLock lock(own.mutex);
  const MirrorState* const state = Refresh(own).get();
  if (state == nullptr || !IsReadable(*state, now)) {
    return false;
  }
  const ExpiryRule rule{.doubted_up_to_ms = state->ClockMax(now)};
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (!keys_.HasKey(keyspace, keys[i])) {
      return false;
    }
    Result<MirrorRows::Row> row = state->rows->Get(keys[i], mode);
    if (!row || rule.Doubts(row->expires_at_ms)) {
      return false;
    }
    values[i] = std::move(row->value);
  }
  CountRead(Place::kLocal);
  return true;
}

// The thread's mutex keeps the next copy from resetting the seen revision meanwhile: the keeper
// calls ReleaseOldStates between two copies.
SharedMirrorState Mirror::LatestState() {
  const std::chrono::nanoseconds now = clock_.Now();
  ThreadState& own = threads_.OfThisThread();
  const MutexLock lock(own.mutex);
  const SharedMirrorState& state = Refresh(own);
  return state != nullptr && IsReadable(*state, now) ? state : nullptr;
}

// To wait for the handle's last commit would cost each of a series of transactions a round trip.
SharedMirrorState Mirror::TentativeState(KeySet& unseen) const {
  const MutexLock lock(mutex_);
  if (published_ == nullptr || !IsWithinLag(*published_, clock_.Now()) ||
      published_->confirmed.settled_doubts != doubts_) {
    return nullptr;
  }
  for (const UnseenWrite& write : unseen_) {
    unseen.AddRange(write.keys);
  }
  return published_;
}

SharedMirrorState Mirror::StateAt(const ReadPoint& point) const {
  const MutexLock lock(mutex_);
  return copy_ != nullptr ? copy_->FindState(point) : nullptr;
}

SharedMirrorState Mirror::StateSince(const ReadPoint& point) const {
  const MutexLock lock(mutex_);
  return published_ != nullptr && published_->point.cluster_id == point.cluster_id &&
                 published_->point.revision >= point.revision
             ? published_
             : nullptr;
}

bool Mirror::IsConfirmed(std::uint64_t copy) {
  const SharedMirrorState state = NewestState();
  return state != nullptr && state->copy == copy && IsWithinLag(*state, clock_.Now());
}

CallStart Mirror::BeginCall() {
  CallStart start{.time = clock_.Now(), .doubts = doubts_};
  if (const SharedMirrorState state = NewestState()) {
    start.copy = state->copy;
    start.position = {.revision = state->point.revision,
                      .cluster_id = state->point.cluster_id,
                      .scope = keys_.span(),
                      .accepts_recent = true};
    start.cluster_time_ms = state->point.time_ms;
  }
  return start;
}

bool Mirror::IsOutpaced() {
  const SharedMirrorState state = has_backlog_ ? NewestState() : nullptr;
  return state != nullptr && !IsWithinLag(*state, clock_.Now());
}

// Revisions say nothing across copies, because a restore may lie between them. The read that first
// confirms a copy covers all calls that had ended when the copy began.
bool Mirror::IsOfThisCopy(const CallStart& start) const {
  return copy_ != nullptr && copy_->number() == start.copy;
}

void Mirror::RaiseSeenRevision(std::uint64_t revision) {
  seen_revision_ = std::max(seen_revision_.load(), revision);
}

void Mirror::NoteRead(const CallStart& start, bool has_asked, const ReadResponse& response) {
  const MutexLock lock(mutex_);
  if (!has_asked || !IsOfThisCopy(start)) {
    return Doubt();
  }
  TakeAnswer(start, response);
  RaiseSeenRevision(response.point.revision);
}

void Mirror::NoteAnswer(const CallStart& start, const ReadResponse& response) {
  const MutexLock lock(mutex_);
  if (IsOfThisCopy(start)) {
    TakeAnswer(start, response);
  }
}

void Mirror::TakeAnswer(const CallStart& start, const ReadResponse& response) {
  has_backlog_ =
      response.changes && response.changes->has_more && !response.changes->changes.empty();
  PublishAfter(copy_->TakeAnswer(start, response, clock_.Now()));
}

// A commit follows all that the copy had at its start. Any other revision is from a malformed
// response, or from a restored cluster.
void Mirror::NoteCommit(const CallStart& start, const CommitRequest& request,
                        const Result<CommitResponse>& response) {
  if (request.mutations.empty() ||
      (!response && response.error().code != ErrorCode::kUnknownOutcome)) {
    return;
  }
  const MutexLock lock(mutex_);
  if (!response || !IsOfThisCopy(start) || response->revision <= start.position.revision) {
    return Doubt();
  }
  RaiseSeenRevision(response->revision);
  if (response->revision > copy_->point().revision) {
    NoteUnseenWrites(request, response->revision);
  }
}

// Too many keys count as all.
void Mirror::NoteUnseenWrites(const CommitRequest& request, std::uint64_t revision) {
  constexpr std::size_t kUnseenMax = 128;
  for (const Mutation& mutation : request.mutations) {
    if (mutation.keyspace.number != IdOf(keys_.keyspace).number) {
      continue;
    }
    if (unseen_.size() == kUnseenMax) {
      unseen_ = {{.revision = seen_revision_, .keys = {}}};
      return;
    }
    const Span written{.lower = mutation.key,
                       .upper = mutation.upper,
                       .is_key = mutation.kind != BatchEntry::Kind::kDeleteRange};
    unseen_.push_back({revision, BoundsOfSpan(written)});
  }
}

// A program that hears of a change, and then reads, expects to find it.
void Mirror::NoteChangesRead(const ChangePage& page) {
  const MutexLock lock(mutex_);
  if (copy_ == nullptr || page.cluster_id != copy_->point().cluster_id) {
    return Doubt();
  }
  RaiseSeenRevision(page.changes.back().revision);
}

void Mirror::BeginCopy(std::shared_ptr<MirrorStore> store, const ReadPoint& point) {
  const MutexLock lock(mutex_);
  copy_ = std::make_unique<MirrorCopy>(std::move(store), point, ++copies_);
  copy_status_ = {};
  PublishAfter({});
  seen_revision_ = 0;
}

void Mirror::Apply(const ChangePage& page) {
  const MutexLock lock(mutex_);
  if (copy_ != nullptr) {
    PublishAfter(copy_->Apply(page));
  }
}

void Mirror::EndCopy(const Error& cause) {
  const MutexLock lock(mutex_);
  PublishAfter(cause);
}

Result<void> Mirror::CheckCopy() const {
  const MutexLock lock(mutex_);
  return copy_status_;
}

void Mirror::PublishAfter(const Result<void>& change) {
  Result<SharedMirrorState> state = change ? copy_->Publish() : change.error();
  if (!state) {
    copy_status_ = state.error();
    unseen_.clear();
    SetState(nullptr);
    copy_ = nullptr;
    return;
  }
  const std::uint64_t reached = (*state)->point.revision;
  std::erase_if(unseen_, [reached](const UnseenWrite& write) { return write.revision <= reached; });
  SetState(*std::move(state));
}

void Mirror::SetState(SharedMirrorState state) {
  published_ = state;
  const MutexLock lock(state_mutex_);
  state_.swap(state);
  ++version_;
}

void Mirror::ReleaseOldStates() {
  threads_.ForEach([this](ThreadState& own) {
    const MutexLock lock(own.mutex);
    if (own.state != nullptr) {
      Refresh(own);
    }
  });
  const MutexLock lock(mutex_);
  if (copy_ != nullptr) {
    copy_->ForgetOldStates();
  }
}

MirrorStatus Mirror::GetStatus() {
  using enum MirrorStatus::State;
  MirrorStatus status{.state = kStopped,
                      .local_reads = reads_.Sum(Place::kLocal),
                      .remote_reads = reads_.Sum(Place::kRemote),
                      .copies = copies_};
  if (const SharedMirrorState state = NewestState()) {
    const std::chrono::nanoseconds now = clock_.Now();
    const bool is_confirmed = state->confirmed.is_given();
    status.state = !is_confirmed ? kCopying : IsWithinLag(*state, now) ? kCurrent : kBehind;
    status.sequence = state->point.revision;
    status.lag = is_confirmed ? now - state->confirmed.asked_at : std::chrono::nanoseconds(0);
  }
  return status;
}

}  // namespace firn::remote
