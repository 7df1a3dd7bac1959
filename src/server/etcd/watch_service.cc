// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/watch_service.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/mutex.h"
#include "etcd/rpc.pb.h"
#include "net/log.h"
#include "replica/state/historical_reader.h"
#include "rpc/standing_charge.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/proto_conversion.h"
#include "server/service/handlers.h"

namespace firn::server {
namespace {

using Denial = Access::Denial;

Denial AuthorizeWatch(const AccessQuery& query, const etcdserverpb::WatchRequest& request) {
  if (!request.has_create_request()) {  // Only affects the caller's own watches.
    return query.access().IsKnown();
  }
  const etcdserverpb::WatchCreateRequest& create = request.create_request();
  return query.MayRead(
      {.key = create.key().empty() ? etcd::kOpenEnd : create.key(), .end = create.range_end()});
}

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchResponse;

// Larger responses are fragmented if the client asks for it, as in etcd.
constexpr std::size_t kFragmentBytesMax = std::size_t{2} << 20;
// Smaller events and values are copied; larger ones are shared by all streams that send them.
constexpr std::size_t kSharedBytesMin = std::size_t{4} << 10;
// Each progress request holds a list of the stream's watchers until the hub has handled it.
constexpr int kProgressRequestsMax = 4;
// Holds what one wait for the disk yields, so that the next read overlaps with sending it.
constexpr std::size_t kOutboxBytesWithPrevious = std::size_t{4} << 20;
// Clients retry an unreadable watch several times a second.
constexpr std::chrono::seconds kErrorLogPeriod{10};

// Begins a length-delimited field, whose content must follow.
void PutFieldHead(std::string& out, int field, std::size_t bytes) {
  PutVarint(out, static_cast<std::uint64_t>(field) << 3 | 2);
  PutVarint(out, bytes);
}

bool IsValueShared(const etcd::KeyValue& kv) {
  return kv.row.has_value_row && kv.value.size() >= kSharedBytesMin;
}

// The value is appended last, which saves copying it into a message first.
void PutKeyValue(etcd::EncodedEvent& out, int field, const etcd::KeyValue& kv,
                 const std::shared_ptr<const std::string>& value_row) {
  mvccpb::KeyValue proto;
  FillKey({.key = kv.key, .row = kv.row}, proto);
  std::string head = proto.SerializeAsString();
  if (!kv.value.empty()) {
    PutFieldHead(head, mvccpb::KeyValue::kValueFieldNumber, kv.value.size());
  }
  PutFieldHead(out.bytes, field, head.size() + kv.value.size());
  out.bytes += head;
  if (IsValueShared(kv)) {
    out.values.push_back({.offset = out.bytes.size(), .bytes = value_row});
  } else {
    out.bytes += kv.value;
  }
}

etcd::EncodedEvent EncodeWatchEvent(const etcd::Event& event) {
  constexpr std::size_t kNumbersBytesMax = 64;
  const auto bytes_of = [](const etcd::KeyValue& kv) {
    return kv.key.size() + (IsValueShared(kv) ? 0 : kv.value.size()) + kNumbersBytesMax;
  };
  etcd::EncodedEvent encoded;
  encoded.bytes.reserve(bytes_of(event.key) + (event.previous ? bytes_of(*event.previous) : 0));
  mvccpb::Event type;
  type.set_type(event.is_delete ? mvccpb::Event::DELETE : mvccpb::Event::PUT);
  type.AppendToString(&encoded.bytes);
  PutKeyValue(encoded, mvccpb::Event::kKvFieldNumber, event.key, event.value_row);
  if (event.previous) {
    PutKeyValue(encoded, mvccpb::Event::kPrevKvFieldNumber, *event.previous,
                event.previous_value_row);
  }
  return encoded;
}

bool Wants(const WatchCreateRequest& request, WatchCreateRequest::FilterType unwanted) {
  return std::ranges::find(request.filters(), unwanted) == request.filters().end();
}

// An empty key means the smallest key.
etcd::WatchRequest RequestOf(const WatchCreateRequest& request, std::int64_t id,
                             std::uint64_t revision) {
  return {.id = id,
          .key = request.key().empty() ? std::string(1, '\0') : request.key(),
          .end = request.range_end(),
          .start = request.start_revision() > 0
                       ? static_cast<std::uint64_t>(request.start_revision())
                       : revision + 1,
          .wants_puts = Wants(request, WatchCreateRequest::NOPUT),
          .wants_deletes = Wants(request, WatchCreateRequest::NODELETE),
          .wants_previous = request.prev_kv(),
          .wants_progress = request.progress_notify()};
}

bool IsEmpty(const etcd::WatchRequest& request) {
  const std::string_view end = request.end;
  return !end.empty() && end != etcd::kOpenEnd && request.key >= end;
}

// A watch keeps only the fields that later checks and responses need.
std::shared_ptr<const etcdserverpb::WatchRequest> KeptPartOf(const WatchCreateRequest& request) {
  auto kept = std::make_shared<etcdserverpb::WatchRequest>();
  WatchCreateRequest& create = *kept->mutable_create_request();
  create.set_key(request.key());
  create.set_range_end(request.range_end());
  create.set_fragment(request.fragment());
  return kept;
}

// The stream, the watcher and its index each have a copy of the keys.
std::size_t KeptBytesOfWatch(const WatchCreateRequest& request) {
  return 1'024 + 3 * (request.key().size() + request.range_end().size());
}

// Counts shared events in full, because the slowest stream ends up as their only owner.
std::size_t BytesOfEvents(std::span<const etcd::SharedEvent> events) {
  constexpr std::size_t kFieldHeadBytes = 4;
  std::size_t bytes = 0;
  for (const etcd::SharedEvent& event : events) {
    bytes += kFieldHeadBytes + event->size();
  }
  return bytes;
}

// Builds a response from a header and shared, pre-encoded events.
rpc::Rope EncodeEvents(const WatchResponse& head, std::span<const etcd::SharedEvent> events) {
  rpc::Rope message;
  std::string bytes = head.SerializeAsString();
  const auto share = [&](std::shared_ptr<const std::string> piece) {
    message.Append(bytes);
    bytes.clear();
    message.AppendShared(std::move(piece));
  };
  for (const etcd::SharedEvent& event : events) {
    PutFieldHead(bytes, WatchResponse::kEventsFieldNumber, event->size());
    if (event->values.empty() && event->size() >= kSharedBytesMin) {
      share({event, &event->bytes});
      continue;
    }
    std::size_t copied = 0;
    for (const etcd::EncodedEvent::Value& value : event->values) {
      bytes.append(event->bytes, copied, value.offset - copied);
      copied = value.offset;
      share(value.bytes);
    }
    bytes.append(event->bytes, copied);
  }
  if (bytes.size() >= kSharedBytesMin) {
    bytes.shrink_to_fit();  // The budget counts only its size.
  }
  message.Append(rpc::Rope(std::move(bytes)));
  return message;
}

class WatchStream final
    : public TypedStream<EtcdWatchService, etcdserverpb::WatchRequest, WatchResponse>,
      public etcd::WatchReceiver,
      public std::enable_shared_from_this<WatchStream> {
 public:
  using TypedStream::TypedStream;

  void Receive(const etcdserverpb::WatchRequest& request, const Verdict& verdict) override;
  bool IsBusy() const override { return progress_requests_ >= kProgressRequestsMax; }
  bool ReceiveRefused(const rpc::RpcStatus& status) override;
  void Leave() override FIRN_EXCLUDES(mutex_);
  void HasRoomAgain() override { service_.hub.NoteRoom(); }

  void Take(etcd::WatchNotification notification) override { Offer(std::move(notification)); }
  bool Offer(etcd::WatchNotification notification) override FIRN_EXCLUDES(mutex_);
  bool HasRoom() const override { return outbox_->HasRoom(); }
  bool HasRoomFor(std::int64_t watch) const override { return outbox_->HasRoom(watch); }

 private:
  struct Watch {
    etcd::WatcherPointer watcher{};  // Null until added to the hub.
    std::shared_ptr<const etcdserverpb::WatchRequest> request{};
    std::uint64_t permitted_at = 0;  // Auth revision of the last check.
  };

  void Create(const etcdserverpb::WatchRequest& request, std::uint64_t auth_revision)
      FIRN_EXCLUDES(mutex_);
  std::optional<std::int64_t> ReserveId(const etcdserverpb::WatchRequest& request,
                                        std::uint64_t auth_revision) FIRN_EXCLUDES(mutex_);
  void Refuse(const std::string& why);
  void Cancel(std::int64_t id, const std::string& why = {}) FIRN_REQUIRES(mutex_);
  bool SendEvents(WatchResponse& head, const WatchCreateRequest& request,
                  std::span<const etcd::SharedEvent> events) FIRN_REQUIRES(mutex_);
  void AskProgress() FIRN_EXCLUDES(mutex_);

  std::atomic<int> progress_requests_{0};  // In the hub.

  Mutex mutex_;
  std::int64_t next_id_ FIRN_GUARDED_BY(mutex_) = 0;
  std::map<std::int64_t, Watch> watches_ FIRN_GUARDED_BY(mutex_);
  rpc::StandingCharge kept_ FIRN_GUARDED_BY(mutex_){outbox_->budget()};  // For watches_.
  std::uint64_t created_count_ FIRN_GUARDED_BY(mutex_) = 0;
  JwtExpiry expiry_ FIRN_GUARDED_BY(mutex_);
  bool has_left_ FIRN_GUARDED_BY(mutex_) = false;
};

// Clients log in again and resume the watches of an unavailable stream.
constexpr ConstStatus kErrTokenExpired{
    rpc::RpcCode::kUnavailable, "the stream's auth token has expired; log in and watch again"};

void WatchStream::Receive(const etcdserverpb::WatchRequest& request, const Verdict& verdict) {
  if (request.has_create_request()) {
    if (verdict.access.expiry().HasPassed()) {
      return outbox_->End(kErrTokenExpired);
    }
    {
      MutexLock lock(mutex_);
      expiry_ = verdict.access.expiry();
    }
    Create(request, verdict.access.revision());
  } else if (request.has_cancel_request()) {
    MutexLock lock(mutex_);
    Cancel(request.cancel_request().watch_id());
  } else if (request.has_progress_request()) {
    AskProgress();
  }
}

// Formats a status as Go does. The Go client matches this text to decide whether to log in again.
std::string FormatAsGoError(const rpc::RpcStatus& status) {
  const auto code = [&status] {
    switch (status.code) {
      case rpc::RpcCode::kUnauthenticated: return "Unauthenticated";
      case rpc::RpcCode::kPermissionDenied: return "PermissionDenied";
      case rpc::RpcCode::kInvalidArgument: return "InvalidArgument";
      case rpc::RpcCode::kFailedPrecondition: return "FailedPrecondition";
      default: return "Unknown";
    }
  };
  return std::string("rpc error: code = ") + code() + " desc = " + status.message;
}

// Clients give up a cancelled watch, but resume those of an unavailable stream.
constexpr ConstStatus kErrUnreadable{rpc::RpcCode::kUnavailable,
                                     "this member cannot read the events; watch on another one"};

// Whether a check of permissions could not read the store.
bool IsUndecided(const rpc::RpcStatus& status) {
  return status.code == rpc::RpcCode::kDataLoss || status.code == rpc::RpcCode::kUnavailable;
}

// A denial rejects one watch and keeps the stream open.
bool WatchStream::ReceiveRefused(const rpc::RpcStatus& status) {
  IsUndecided(status) ? outbox_->End(kErrUnreadable) : Refuse(FormatAsGoError(status));
  return true;
}

void WatchStream::Refuse(const std::string& why) {
  WatchResponse response;
  service_.node.FillHeader(*response.mutable_header());
  response.set_watch_id(etcd::kAllWatches);
  response.set_created(true);
  response.set_canceled(true);
  response.set_cancel_reason(why);
  outbox_->Put(Encode(response));
}

// The server picks the ID if the request's is 0. Returns nullopt if it has refused the watch.
std::optional<std::int64_t> WatchStream::ReserveId(const etcdserverpb::WatchRequest& request,
                                                   std::uint64_t auth_revision) {
  MutexLock lock(mutex_);
  std::int64_t id = request.create_request().watch_id();
  if (id == 0) {
    while (watches_.contains(next_id_)) {
      ++next_id_;
    }
    id = next_id_++;
  }
  ++created_count_;
  if (watches_.contains(id)) {
    Refuse("mvcc: duplicate watch ID provided on the WatchStream");
    return std::nullopt;
  }
  if (!kept_.TryAdd(KeptBytesOfWatch(request.create_request()))) {
    Refuse("etcdserver: no memory for another watch: cancel some, or raise --request-memory");
    return std::nullopt;
  }
  watches_[id] = {.request = KeptPartOf(request.create_request()), .permitted_at = auth_revision};
  return id;
}

void WatchStream::Create(const etcdserverpb::WatchRequest& message, std::uint64_t auth_revision) {
  const WatchCreateRequest& request = message.create_request();
  const std::uint64_t revision = service_.replica.etcd().state.revision;
  if (IsEmpty(RequestOf(request, 0, revision))) {
    return Refuse("mvcc: watcher range is empty");
  }
  if (request.start_revision() < 0) {
    return Refuse(StatusOf(etcd::TxnError::kCompacted).message);
  }
  const std::optional<std::int64_t> id = ReserveId(message, auth_revision);
  if (!id) {
    return;
  }
  WatchResponse response;
  service_.node.FillHeader(*response.mutable_header(), revision);
  response.set_watch_id(*id);
  response.set_created(true);
  outbox_->Put(Encode(response));
  if (request.prev_kv()) {
    outbox_->SetCapacity(kOutboxBytesWithPrevious);
  }
  etcd::WatcherPointer watcher =
      service_.hub.Add(shared_from_this(), RequestOf(request, *id, revision));
  MutexLock lock(mutex_);
  const auto watch = watches_.find(*id);
  if (has_left_ || watch == watches_.end()) {
    service_.hub.Remove(*watcher);
  } else {
    watch->second.watcher = std::move(watcher);
  }
}

void WatchStream::Cancel(std::int64_t id, const std::string& why) {
  const auto watch = watches_.extract(id);
  if (watch.empty()) {
    return;
  }
  kept_.Remove(KeptBytesOfWatch(watch.mapped().request->create_request()));
  outbox_->Withdraw(id);
  if (watch.mapped().watcher != nullptr) {
    service_.hub.Remove(*watch.mapped().watcher);
  }
  WatchResponse response;
  service_.node.FillHeader(*response.mutable_header());
  response.set_watch_id(id);
  response.set_canceled(true);
  response.set_cancel_reason(why);
  outbox_->Put(Encode(response));
}

void WatchStream::AskProgress() {
  std::vector<etcd::WatcherPointer> watchers;
  std::uint64_t created = 0;
  {
    MutexLock lock(mutex_);
    created = created_count_;
    for (const auto& [id, watch] : watches_) {
      watchers.push_back(watch.watcher);
    }
  }
  // The hub may drop a request without an answer, but it always drops this reference.
  ++progress_requests_;
  const auto on_handled = [self = shared_from_this()](WatchStream*) {
    --self->progress_requests_;
    self->outbox_->WakeSender();
  };
  service_.hub.AskProgress(std::shared_ptr<WatchStream>(this, on_handled), std::move(watchers),
                           created);
}

void WatchStream::Leave() {
  MutexLock lock(mutex_);
  has_left_ = true;
  for (const auto& [id, watch] : std::exchange(watches_, {})) {
    if (watch.watcher != nullptr) {
      service_.hub.Remove(*watch.watcher);
    }
  }
}

// The mutex prevents events after a watch's cancel response. Clients apply a progress response to
// all their watches, so it is dropped if a watch was created after the request.
bool WatchStream::Offer(etcd::WatchNotification notification) {
  WatchResponse head;
  service_.node.FillHeader(*head.mutable_header(), notification.revision);
  head.set_watch_id(notification.watch);
  MutexLock lock(mutex_);
  if (notification.watcher != nullptr && notification.watcher->is_removed) {
    return true;  // A new watch may have its ID.
  }
  const auto watch = watches_.find(notification.watch);
  if (notification.watch == etcd::kAllWatches ? notification.question != created_count_
                                              : watch == watches_.end()) {
    return true;
  }
  const rpc::RpcStatus permitted =
      notification.watch == etcd::kAllWatches
          ? rpc::RpcStatus{}
          : stream_.Recheck(*watch->second.request, watch->second.permitted_at, &expiry_);
  if (expiry_.EndsWatches()) {
    outbox_->End(kErrTokenExpired);
  } else if (!permitted.ok() && !IsUndecided(permitted)) {
    // Cancel before unlocking, so that no later event or progress response can hide the gap.
    Cancel(notification.watch, FormatAsGoError(kErrDenied));
  } else if (!permitted.ok() || !notification.failure.empty()) {
    outbox_->End(kErrUnreadable);
  } else if (notification.compacted != 0) {
    head.mutable_header()->clear_revision();  // Matches etcd.
    head.set_canceled(true);
    head.set_compact_revision(static_cast<std::int64_t>(notification.compacted));
    kept_.Remove(KeptBytesOfWatch(watch->second.request->create_request()));
    outbox_->Withdraw(notification.watch);
    watches_.erase(watch);
    outbox_->Put(Encode(head));
  } else if (notification.events.empty()) {
    outbox_->Put(Encode(head));
  } else {
    return SendEvents(head, watch->second.request->create_request(), notification.events);
  }
  return true;
}

bool WatchStream::SendEvents(WatchResponse& head, const WatchCreateRequest& request,
                             std::span<const etcd::SharedEvent> events) {
  const std::optional<rpc::ResponseCharge> admitted =
      outbox_->Admit(BytesOfEvents(events), head.watch_id());
  if (!admitted) {
    return false;
  }
  for (std::span<const etcd::SharedEvent> rest = events; !rest.empty();) {
    std::size_t count = request.fragment() ? 1 : rest.size();
    std::size_t bytes = rest.front()->size();
    while (count < rest.size() && bytes + rest[count]->size() < kFragmentBytesMax) {
      bytes += rest[count++]->size();
    }
    head.set_fragment(count < rest.size());
    outbox_->PutFor(request.key(), EncodeEvents(head, rest.first(count)));
    rest = rest.subspan(count);
  }
  return true;
}

}  // namespace

std::span<const Method> EtcdWatchService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/etcdserverpb.Watch/Watch",
       .rule = ByRequest<AuthorizeWatch>("read access to the range", AuthFreshness::kQuorumIfAny),
       .handler = DuplexStream<WatchStream>(),
       .json_paths = {"/watch"}},
  };
  return kMethods;
}

std::unique_ptr<etcd::WatchHub> NewWatchHub(const Replica& replica,
                                            std::shared_ptr<Scheduler> scheduler,
                                            std::chrono::milliseconds progress_interval) {
  Scheduler& helpers = *scheduler;
  return std::make_unique<etcd::WatchHub>(etcd::WatchHub::Setup{
      .scheduler = std::move(scheduler),
      .store =
          [&replica, &helpers] {
            const EtcdNow now = replica.etcd();
            return etcd::WatchedStore{
                .history = std::make_shared<const EtcdHistory>(now.engine, helpers),
                .state = now.state,
                .identity = now.engine.get()};
          },
      .encode = EncodeWatchEvent,
      .progress_interval = progress_interval,
      .on_error =
          [&helpers, logged = std::make_shared<std::atomic<std::int64_t>>(-1)](const Error& error) {
            const std::int64_t period = helpers.clock().Now() / kErrorLogPeriod;
            if (logged->exchange(period) != period) {
              net::Log(net::LogLevel::kError, "failed to read events for a watch",
                       {{"what", error.Describe()}});
            }
          }});
}

}  // namespace firn::server
