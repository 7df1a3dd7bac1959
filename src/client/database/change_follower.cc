// SPDX-License-Identifier: Apache-2.0
//
// Each page is one call of the retry loop. Its attempts read from the open stream, or open a new
// one at the last page's revision. So a stream has the failover and the errors of any other read.
#include "client/database/change_follower.h"

#include <chrono>
#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "client/calls/fence.h"
#include "client/database/call_specs.h"
#include "client/database/errors.h"
#include "client/database/requests.h"
#include "client/database/responses.h"

namespace firn::client {
namespace {

using std::chrono::milliseconds;

// A member answers at least this often, so silence for much longer shows that it is gone.
constexpr milliseconds kAnswerInterval{2'000};
constexpr milliseconds kSilenceMax{5'000};
// No further page is requested while the consumer has this much left to take.
constexpr std::size_t kUntakenBytesMax = 256 << 10;
// A member without Follow gets long polls for this long, and may then have been upgraded.
constexpr std::chrono::seconds kPollingTime{30};

// Its callbacks own it. They do not own the link, whose destructor waits for them.
class Follower : public std::enable_shared_from_this<Follower> {
 public:
  Follower(ClusterLink& link, const remote::ChangePosition& start, std::function<void()> wake)
      : link_(link),
        scope_(EncodeChangeScope(start)),
        wake_(std::move(wake)),
        revision_(start.revision),
        cluster_id_(start.cluster_id) {}

  Result<std::optional<remote::ChangePage>> Take() FIRN_EXCLUDES(mutex_) {
    std::optional<remote::ChangePage> page;
    {
      const MutexLock lock(mutex_);
      if (pages_.empty() && error_) {
        return *std::exchange(error_, std::nullopt);
      }
      if (!pages_.empty()) {
        page = std::move(pages_.front());
        pages_.pop_front();
        untaken_bytes_ -= page->buffer->size();
      }
    }
    RequestPage();
    return page;
  }

  bool is_current() const FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    return is_current_ && pages_.empty() && !error_;
  }

  void Stop() FIRN_EXCLUDES(mutex_) {
    RetryLoop::Handle call;
    {
      const MutexLock lock(mutex_);
      is_stopped_ = true;
      call = call_;
    }
    RetryLoop::Cancel(call);
    DropStream();
  }

 private:
  using Done = std::function<void(Attempt)>;
  using Stream = std::shared_ptr<ResponseStream>;

  void RequestPage() FIRN_EXCLUDES(mutex_) {
    std::uint64_t number = 0;
    {
      const MutexLock lock(mutex_);
      if (is_stopped_ || error_ || untaken_bytes_ >= kUntakenBytesMax ||
          std::exchange(has_call_, true)) {
        return;
      }
      number = ++calls_;
    }
    CallSpec spec = CurrentDataSpec(kFollowMethod);
    spec.encode = [](const RequestTag&) { return std::string(); };
    spec.send = std::bind_front(&Follower::Send, this);
    spec.on_cancel = [self = shared_from_this()] { self->DropStream(); };
    spec.attempt_time_min = kSilenceMax;
    spec.options.timeout = link_.timeout() + kSilenceMax;
    const RetryLoop::Handle call =
        link_.Start(std::move(spec), std::bind_front(&Follower::OnAnswer, shared_from_this()));
    {
      const MutexLock lock(mutex_);
      call_ = number == calls_ ? call : call_;
      if (!is_stopped_) {
        return;
      }
    }
    RetryLoop::Cancel(call);
  }

  void Send(OutgoingRequest outgoing, Done done) FIRN_EXCLUDES(mutex_) {
    Stream stream;
    bool polls = false;
    outgoing.is_lasting = true;
    {
      const MutexLock lock(mutex_);
      stream = stream_;
      polls = link_.clock().Now() < polls_until_;
      // Until a long poll has found the client current, it must not wait.
      const milliseconds wait = polls && !is_current_ ? milliseconds(0) : kAnswerInterval;
      outgoing.request = stream ? "" : EncodeChanges(revision_, cluster_id_, scope_, wait);
    }
    if (stream == nullptr && polls) {
      outgoing.path = kChangesMethod.path;
      outgoing.on_overdue = nullptr;
      return link_.transport().Send(std::move(outgoing),
                                    std::bind_front(&Follower::OnAttempt, this, std::move(done)));
    }
    has_old_token_ = stream != nullptr;
    if (stream == nullptr) {
      endpoint_ = outgoing.endpoint;
      stream = link_.transport().Open(outgoing);
      const MutexLock lock(mutex_);
      stream_ = *outgoing.is_cancelled ? nullptr : stream;
    }
    const milliseconds timeout = outgoing.timeout;
    stream->Read(timeout, [this, outgoing = std::move(outgoing), done](Attempt attempt) {
      OnRead(outgoing, done, std::move(attempt));
    });
  }

  // A proxy may end a stream without an error.
  void OnRead(const OutgoingRequest& outgoing, const Done& done, Attempt attempt) {
    if (attempt.is_end) {
      attempt = {.code = rpc::RpcCode::kUnavailable, .text = "the stream of changes has ended"};
    }
    attempt.endpoint = endpoint_;
    if (attempt.code != rpc::RpcCode::kOk) {
      DropStream();
    }
    // The stream's token has expired. This attempt may have a newer one, which needs no login.
    if (attempt.code == rpc::RpcCode::kUnauthenticated && has_old_token_) {
      return Send(outgoing, done);
    }
    if (!LacksMethod(attempt)) {
      return OnAttempt(done, std::move(attempt));
    }
    {
      const MutexLock lock(mutex_);
      polls_until_ = link_.clock().Now() + kPollingTime;
    }
    Send(outgoing, done);
  }

  void OnAttempt(const Done& done, Attempt attempt) FIRN_EXCLUDES(mutex_) {
    if (attempt.code != rpc::RpcCode::kOk) {
      const MutexLock lock(mutex_);
      is_current_ = false;
    }
    done(std::move(attempt));
  }

  void DropStream() FIRN_EXCLUDES(mutex_) {
    Stream dropped;  // Its destructor may run callbacks.
    const MutexLock lock(mutex_);
    dropped.swap(stream_);
  }

  void OnAnswer(Result<ClusterLink::Answer> answer) FIRN_EXCLUDES(mutex_) {
    Result<remote::ChangePage> page =
        answer ? ChangePageOf(*std::move(answer), revision()) : answer.error();
    if (!page) {
      DropStream();
    }
    {
      const MutexLock lock(mutex_);
      has_call_ = false;
      is_current_ = page && !page->has_more;
      page ? Keep(*std::move(page)) : void(error_ = page.error());
    }
    wake_();
    RequestPage();
  }

  // A page without changes only advances the revision, so a consumer that is away costs no memory.
  void Keep(remote::ChangePage page) FIRN_REQUIRES(mutex_) {
    revision_ = page.revision;
    cluster_id_ = page.cluster_id;
    if (page.changes.empty() && !pages_.empty()) {
      pages_.back().revision = page.revision;
      return;
    }
    untaken_bytes_ += page.buffer->size();
    pages_.push_back(std::move(page));
  }

  std::uint64_t revision() const FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    return revision_;
  }

  ClusterLink& link_;
  const std::string scope_;
  const std::function<void()> wake_;
  // Only the one attempt in flight uses these two, which are about its stream.
  std::string endpoint_;
  bool has_old_token_ = false;

  mutable Mutex mutex_;
  std::uint64_t revision_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t cluster_id_ FIRN_GUARDED_BY(mutex_);
  Stream stream_ FIRN_GUARDED_BY(mutex_);
  std::chrono::nanoseconds polls_until_ FIRN_GUARDED_BY(mutex_) = std::chrono::nanoseconds::min();
  std::uint64_t calls_ FIRN_GUARDED_BY(mutex_) = 0;
  RetryLoop::Handle call_ FIRN_GUARDED_BY(mutex_);  // The last one.
  std::deque<remote::ChangePage> pages_ FIRN_GUARDED_BY(mutex_);
  std::size_t untaken_bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  std::optional<Error> error_ FIRN_GUARDED_BY(mutex_);  // It follows the pages.
  bool has_call_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_current_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_stopped_ FIRN_GUARDED_BY(mutex_) = false;
};

// The consumer's side. It owns the link, so the link never ends on the transport's thread.
class FollowedFeed final : public remote::ChangeFeed {
 public:
  FollowedFeed(SharedLink link, const remote::ChangePosition& start, std::function<void()> wake)
      : link_(std::move(link)),
        follower_(std::make_shared<Follower>(**link_, start, std::move(wake))) {}
  ~FollowedFeed() override { FollowedFeed::Stop(); }

  void Stop() override {
    if (!follower_.is_inherited()) {
      (*follower_)->Stop();
    }
  }
  Result<std::optional<remote::ChangePage>> Take() override { return (*follower_)->Take(); }
  bool is_current() const override { return (*follower_)->is_current(); }

 private:
  const SharedLink link_;
  const ForkSafe<std::shared_ptr<Follower>> follower_;
};

}  // namespace

Result<remote::ChangePage> ChangePageOf(ClusterLink::Answer answer, std::uint64_t after_revision) {
  auto buffer = std::make_shared<const std::string>(std::move(answer.response));
  FIRN_TRY_ASSIGN(remote::ChangePage page,
                  FromMember(answer, DecodeChanges(*buffer, after_revision)));
  page.buffer = std::move(buffer);
  return page;
}

std::unique_ptr<remote::ChangeFeed> FollowChanges(SharedLink link,
                                                  const remote::ChangePosition& start,
                                                  std::function<void()> wake) {
  return std::make_unique<FollowedFeed>(std::move(link), start, std::move(wake));
}

}  // namespace firn::client
