// SPDX-License-Identifier: Apache-2.0
#include "db/remote/mirror_keeper.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "base/backoff.h"
#include "base/check.h"
#include "base/printable.h"
#include "db/remote/spans.h"

namespace firn::remote {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr Lane kMirrorLane{.name = "firn-mirror"};

// Three questions fall within the lag, so one may be slow. A long lag gets more of them, because a
// member keeps few recent changes, and the cluster's clock must not drift away.
nanoseconds QuestionIntervalFor(milliseconds lag) {
  return std::min<nanoseconds>(nanoseconds(lag) / 3, milliseconds(500));
}

// Whether the copy is still good after this error of the feed or of a question. The lag then
// decides about the reads. Any other error says that changes are lost or may no longer be read.
bool IsTransient(const Error& error) {
  return error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kUnknownOutcome ||
         error.code == ErrorCode::kIo || error.code == ErrorCode::kCorruption ||
         error.code == ErrorCode::kNoSpace;
}

// A copy is the most expensive thing that a mirror asks of the cluster, and many mirrors fail
// together. Keys that did not fit the budget will hardly fit soon.
milliseconds DelayBeforeCopy(bool is_too_large, std::int64_t failed_copies) {
  constexpr ExponentialBackoff kUsual{milliseconds(100), std::chrono::seconds(30)};
  constexpr ExponentialBackoff kTooLarge{std::chrono::minutes(1), std::chrono::hours(1)};
  return (is_too_large ? kTooLarge : kUsual).Delay(failed_copies);
}

// The member's advice is for programs that keep their own copy.
Error MissedChanges() {
  return {
      ErrorCode::kNotFound,
      "it has missed changes, and copies its keys again; if this recurs without a restore, root "
      "can run 'firn flush --keep-changes 1h'"};
}

Error Explained(Error error) {
  if (error.code == ErrorCode::kUnsupported) {
    error.context += "; a mirror needs Firn 0.6 or later on all members";
  } else if (error.code == ErrorCode::kInvalidArgument) {
    error.context +=
        "; if the user may read only some keys of the mirror, narrow it with mirror_prefix";
  }
  return error;
}

Error PinnedByScan() {
  return {ErrorCode::kNoSpace,
          "an unfinished scan keeps overwritten keys, which fill the mirror's memory: finish or "
          "close the scan, or raise mirror_memory in the URL"};
}

Error Behind(milliseconds lag, bool is_outpaced) {
  return {ErrorCode::kUnavailable,
          is_outpaced ? "changes are made faster than they reach it; if that lasts, set "
                        "mirror_prefix, or remove the mirror"
                      : "the cluster has not confirmed the copy within its lag of " +
                            std::to_string(lag.count()) +
                            " ms: check the cluster and the network, or choose a longer lag"};
}

// One cause has the same words each time, apart from a member's address and numbers. An outage has
// many wordings.
std::pair<ErrorCode, std::string> CauseOf(const Error& error, bool is_outage) {
  std::string words = is_outage ? "" : error.context;
  if (const std::size_t space = words.find(' '); space != std::string::npos && space > 0) {
    words.erase(0, words[space - 1] == ':' ? space : 0);
  }
  std::erase_if(words, [](char c) { return c >= '0' && c <= '9'; });
  return {error.code, std::move(words)};
}

}  // namespace

MirrorKeeper::MirrorKeeper(Connection& connection, MirrorSetup setup,
                           std::function<void(const Event&)> on_event)
    : connection_(connection),
      setup_(std::move(setup)),
      on_event_(std::move(on_event)),
      scheduler_(setup_.make_scheduler()),
      interval_(QuestionIntervalFor(setup_.lag)),
      mirror_(setup_.keys, setup_.lag, scheduler_->clock()),
      task_(std::make_shared<PeriodicTask>(*scheduler_, kMirrorLane, [this] { Run(); })),
      random_(setup_.make_seed()) {}

MirrorKeeper::~MirrorKeeper() { Stop(); }

void MirrorKeeper::Start() {
  if (const Result<void> started = scheduler_->Start(std::array{kMirrorLane}); !started) {
    return DropCopy(started.error());
  }
  task_->Start(interval_);
  task_->Schedule();
}

void MirrorKeeper::Stop() {
  if (!is_stopped_.exchange(true)) {
    task_->Stop();
    DropCopy({ErrorCode::kClosed, "the database is closed"});
  }
}

std::function<void()> MirrorKeeper::Waker() const {
  return [task = task_] { task->Schedule(); };
}

Result<void> MirrorKeeper::AwaitFirstCopy(bool (*is_interrupted)()) {
  constexpr milliseconds kInterruptInterval{50};
  for (;;) {
    {
      const MutexLock lock(mutex_);
      const auto has_ended = [this]() FIRN_REQUIRES(mutex_) { return first_copy_.has_value(); };
      if (scheduler_->WaitFor(mutex_, first_copy_ended_, kInterruptInterval, has_ended)) {
        return *first_copy_;
      }
    }
    if (is_interrupted != nullptr && is_interrupted()) {
      return Error{ErrorCode::kUnavailable, "the copy for the mirror was interrupted"};
    }
  }
}

void MirrorKeeper::EndFirstCopy(const Result<void>& outcome) {
  const MutexLock lock(mutex_);
  if (!first_copy_) {
    first_copy_ = outcome;
    first_copy_ended_.NotifyAll();
  }
}

MirrorStatus MirrorKeeper::GetStatus() {
  using enum MirrorStatus::State;
  MirrorStatus status = mirror_.GetStatus();
  const Result<void> copy = mirror_.CheckCopy();
  std::shared_ptr<const MirrorStore> store;
  {
    const MutexLock lock(mutex_);
    store = shown_store_;
    status.error = status.state == kCurrent ? std::nullopt
                   : copy                   ? error_
                                            : std::optional(copy.error());
  }
  if (status.state == kStopped && (store != nullptr || !status.error)) {
    status.state = kCopying;
  }
  status.memory_bytes = store != nullptr ? store->CountMemoryBytes() : 0;
  return status;
}

void MirrorKeeper::Run() {
  const nanoseconds now = scheduler_->clock().Now();
  if (std::exchange(ran_at_, now) < now - 2 * interval_) {
    awake_since_ = now;
  }
  if (const Result<void> stepped = Step(now); !stepped) {
    GiveUpCopy(Explained(stepped.error()), now);
  }
}

Result<void> MirrorKeeper::Step(nanoseconds now) {
  if (store_ == nullptr) {
    awaits_scans_ = awaits_scans_ && mirror_.loans().HasScanBefore(UINT64_MAX);
    return now >= copy_at_ && !awaits_scans_ ? BeginLoad() : Result<void>();
  }
  if (load_) {
    FIRN_TRY(ContinueLoad());
  }
  FIRN_TRY(TakeChanges(now));
  if (!load_) {
    FIRN_TRY(Ask(now));
    FIRN_TRY(mirror_.CheckCopy());
  }
  return MakeRoom();
}

// A scan cannot give its state back. It also keeps the whole store, so the next copy waits for it.
Result<void> MirrorKeeper::MakeRoom() {
  bool is_pinned = false;
  const Result<void> room = store_->MakeRoom([&] {
    ReleaseStates();
    is_pinned = !load_ && mirror_.loans().HasScanBefore(mirror_.GetStatus().sequence);
  });
  awaits_scans_ = is_pinned && !room && room.error().code == ErrorCode::kNoSpace;
  return awaits_scans_ ? PinnedByScan() : room;
}

// Snapshots and transactions then read from the cluster.
void MirrorKeeper::ReleaseStates() {
  mirror_.ReleaseOldStates();
  mirror_.loans().Recall();
}

Result<void> MirrorKeeper::Send(std::unique_ptr<Call> call) {
  const auto on_end = [&has_ended = call->has_ended, wake = Waker()](PendingRead&) {
    has_ended = true;
    wake();
  };
  FIRN_TRY_ASSIGN(call->pending, connection_.StartRead(call->request, on_end));
  call->pending->Send();
  call_ = std::move(call);
  return {};
}

Result<void> MirrorKeeper::BeginLoad() {
  FIRN_TRY_ASSIGN(store_, setup_.make_store(setup_.memory_bytes));
  {
    const MutexLock lock(mutex_);
    shown_store_ = store_;
  }
  load_ = Load{.rest = setup_.keys.bounds};
  return RequestPage();
}

Result<void> MirrorKeeper::RequestPage() {
  constexpr std::size_t kPageBytesMax = 4 << 20;
  auto call = std::make_unique<Call>();
  const ScanBounds& rest = load_->rest;
  call->request = {
      .queries = {{.span = SpanOf(IdOf(setup_.keys.keyspace), rest.lower, rest.upper)}},
      .snapshot = load_->snapshot.get(),
      .opens = ReadRequest::Opens::kIfRest,
      .page_bytes = static_cast<std::uint32_t>(std::min(setup_.memory_bytes / 16, kPageBytesMax)),
      .can_restart = true};
  return Send(std::move(call));
}

// The next page travels while this one is stored.
Result<void> MirrorKeeper::ContinueLoad() {
  if (!call_->has_ended) {
    return {};
  }
  FIRN_TRY_ASSIGN(const ReadResponse page, std::exchange(call_, nullptr)->pending->Take());
  if (feed_ == nullptr) {
    load_->snapshot = page.snapshot;
    load_->point = page.point;
    const ChangePosition start{.revision = page.point.revision,
                               .cluster_id = page.point.cluster_id,
                               .scope = setup_.keys.span(),
                               .accepts_recent = true};
    FIRN_TRY_ASSIGN(feed_, connection_.Follow(start, Waker()));
  }
  const std::optional<Span>& rest = page.results.front().rest;
  if (rest) {
    load_->rest = BoundsOfSpan(*rest);
    FIRN_TRY(RequestPage());
  }
  FIRN_TRY(StorePage(page));
  if (!rest) {
    mirror_.BeginCopy(store_, load_->point);
    backlog_ = std::move(load_->backlog);
    load_.reset();
    copied_at_ = ask_at_ = scheduler_->clock().Now();
    task_->Schedule();
  }
  return {};
}

// A snapshot's time advances if a page meets a key that has just expired.
Result<void> MirrorKeeper::StorePage(const ReadResponse& page) {
  for (const Entry& entry : page.results.front().entries) {
    store_->Add({.key = entry.key, .value = entry.value, .expires_at_ms = entry.expires_at_ms}, 0);
  }
  store_->EndCommit();
  load_->point.time_ms = std::max(load_->point.time_ms, page.point.time_ms);
  FIRN_TRY(store_->Publish(load_->point.time_ms));
  return {};
}

// It takes one page a run, so that a busy feed delays neither the questions nor a close.
Result<void> MirrorKeeper::TakeChanges(nanoseconds now) {
  if (!backlog_.empty()) {
    mirror_.Apply(backlog_.front());
    backlog_.pop_front();
    task_->Schedule();
    return {};
  }
  if (feed_ == nullptr || now < follow_at_ ||
      (load_ && load_->backlog_bytes >= setup_.memory_bytes / 4)) {
    return {};
  }
  Result<std::optional<ChangePage>> page = feed_->Take();
  if (!page) {
    follow_at_ = now + interval_ / 2;
    return page.error().code == ErrorCode::kNotFound ? MissedChanges() : Tolerate(page.error());
  }
  if (!*page) {
    return {};
  }
  if (load_) {
    load_->backlog_bytes += sizeof(ChangePage) + (*page)->buffer->size();
    load_->backlog.push_back(**std::move(page));
  } else {
    mirror_.Apply(**page);
  }
  if (!feed_->is_current()) {
    task_->Schedule();
  }
  return {};
}

// The question is a read without queries. It is due a little before each tick.
Result<void> MirrorKeeper::Ask(nanoseconds now) {
  if (call_ != nullptr && call_->has_ended) {
    const std::unique_ptr<Call> call = std::move(call_);
    const Result<ReadResponse> answer = call->pending->Take();
    if (!answer) {
      FIRN_TRY(Tolerate(answer.error()));
    } else {
      mirror_.NoteAnswer(call->start, *answer);
      // Others write so much outside the span that the member has stopped looking.
      const bool has_more = answer->changes && answer->changes->has_more;
      ask_at_ = has_more && answer->changes->changes.empty() ? now : ask_at_;
    }
    EndFirstCopy({});
  }
  if (now < ask_at_ || !backlog_.empty()) {
    return {};
  }
  ask_at_ = now + interval_ * 3 / 4;
  mirror_.ReleaseOldStates();
  // A process that was paused has yet to ask.
  if (mirror_.GetStatus().state == MirrorStatus::State::kBehind &&
      now - awake_since_ >= setup_.lag) {
    const bool is_outpaced = mirror_.IsOutpaced();
    WarnOnce(Behind(setup_.lag, is_outpaced), /*is_outage=*/!is_outpaced);
  }
  if (call_ != nullptr) {
    return {};
  }
  auto call = std::make_unique<Call>();
  call->start = mirror_.BeginCall();
  call->request.changes = &call->start.position;
  return call->start.copy != 0 ? Send(std::move(call)) : Result<void>();
}

Result<void> MirrorKeeper::Tolerate(const Error& error) {
  if (!IsTransient(error)) {
    return error;
  }
  const MutexLock lock(mutex_);
  error_ = error;
  return {};
}

// The delays start anew after a copy that has lasted.
void MirrorKeeper::GiveUpCopy(const Error& error, nanoseconds now) {
  constexpr std::chrono::seconds kLastingCopy{30};
  const bool had_copy = copied_at_ != nanoseconds::max();
  if (std::exchange(copied_at_, nanoseconds::max()) <= now - kLastingCopy) {
    failed_copies_ = 0;
  }
  const bool is_too_large = error.code == ErrorCode::kNoSpace && !awaits_scans_;
  copy_at_ = now + EqualJitter(DelayBeforeCopy(is_too_large, failed_copies_++), random_);
  const bool fails_open = error.code == ErrorCode::kInvalidArgument;
  bool is_opening = false;
  {
    const MutexLock lock(mutex_);
    is_opening = !first_copy_;
  }
  mirror_.EndCopy(error);
  // The next attempt meets the cause of a loss again, but in other words.
  const bool is_repeated =
      !had_copy && std::ranges::count(reported_, error.code, &Cause::first) > 0;
  if ((!fails_open || !is_opening) && !is_repeated) {
    WarnOnce(error, /*is_outage=*/error.code == ErrorCode::kUnavailable);
  }
  DropCopy(error);
}

void MirrorKeeper::DropCopy(const Error& error) {
  mirror_.EndCopy(error);
  call_ = nullptr;
  feed_ = nullptr;
  load_.reset();
  backlog_.clear();
  {
    const MutexLock lock(mutex_);
    shown_store_ = nullptr;
    error_.reset();
  }
  ReleaseStates();
  store_ = nullptr;
  EndFirstCopy(error.code == ErrorCode::kInvalidArgument ? error : Result<void>());
}

void MirrorKeeper::WarnOnce(const Error& cause, bool is_outage) {
  constexpr std::size_t kCausesMax = 32;
  if (!on_event_ || is_stopped_ || reported_.size() == kCausesMax ||
      !reported_.insert(CauseOf(cause, is_outage)).second) {
    return;
  }
  const Keyspaces::Reference& keyspace = setup_.keys.keyspace;
  on_event_({.kind = Event::Kind::kMirror,
             .text = "the mirror" +
                     (keyspace != nullptr ? " of \"" + Printable(keyspace->name) + "\"" : "") +
                     " sends its reads to the cluster until it recovers: " + cause.context});
}

}  // namespace firn::remote
