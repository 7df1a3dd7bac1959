// SPDX-License-Identifier: Apache-2.0
//
// A write is validated, encoded and submitted to the replica, and completes once applied. A read
// waits until the store is fresh enough, then runs on the call's loop if the data is in memory and
// on a worker otherwise. Scans, MultiGet and Estimate always read on a worker. A scan holds at most
// one page in memory.
//
// A write whose deadline passes may still be applied.
//
// The replica completes reads and writes in batches on its own task, so its callbacks only post
// each call to a loop or a worker.
#include "server/firn/kv_service.h"

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "etcd/rows.h"
#include "firn/v1/kv.pb.h"
#include "server/firn/request_range.h"
#include "server/firn/scan_plan.h"
#include "server/firn/snapshot_reads.h"
#include "server/firn/watched_stream.h"
#include "server/firn/write_validation.h"
#include "server/member/replica_failure.h"
#include "server/service/handlers.h"

namespace firn::server {
namespace {

using Denial = Access::Denial;

Denial AuthorizeGet(const AccessQuery& query, const v1::GetRequest& request) {
  return query.MayRead({.key = request.key()});
}

Denial AuthorizeMultiGet(const AccessQuery& query, const v1::MultiGetRequest& request) {
  for (const std::string& key : request.keys()) {
    if (const Denial denial = query.MayRead({.key = key}); denial != Denial::kNone) {
      return denial;
    }
  }
  return query.access().IsKnown();
}

template <typename Request>
Denial AuthorizeWrite(const AccessQuery& query, const Request& request) {
  return query.MayWrite({.key = request.key()});
}

// Needs read access too, because the response reveals whether the condition held.
Denial AuthorizeCompareAndSet(const AccessQuery& query, const v1::CompareAndSetRequest& request) {
  return query.MayReadAndWrite({.key = request.key()});
}

Denial AuthorizeBatch(const AccessQuery& query, const v1::BatchWriteRequest& request) {
  for (const v1::Operation& operation : request.operations()) {
    const std::string& key =
        operation.has_put() ? operation.put().key() : operation.delete_().key();
    if (const Denial denial = query.MayWrite({.key = key}); denial != Denial::kNone) {
      return denial;
    }
  }
  return query.access().IsKnown();
}

// To a role, an end of "\0" is unbounded. In firn.v1 such a range is empty.
template <etcd::Permission::Kind Needed, typename Request>
Denial AuthorizeRange(const AccessQuery& query, const Request& request) {
  const RequestRange range(request.start(), request.end());
  if (range.upper == etcd::kOpenEnd) {
    return query.access().IsKnown();
  }
  return query.access().May(
      Needed, {.key = range.lower.empty() ? etcd::kOpenEnd : range.lower, .end = range.upper});
}

template <typename Request>
constexpr auto kAuthorizeRangeRead = AuthorizeRange<etcd::Permission::Kind::kRead, Request>;
constexpr auto kAuthorizeDeleteRange =
    AuthorizeRange<etcd::Permission::Kind::kWrite, v1::DeleteRangeRequest>;

template <typename Request>
bool IsStale(const google::protobuf::Message& request) {
  return static_cast<const Request&>(request).consistency().has_stale();
}

rpc::ListLimit BatchListLimit(const Limits& limits) {
  const std::size_t operations_max = limits.batch_operations_max;
  return {.length_max = operations_max,
          .refusal =
              StatusOf(InvalidRequest("the batch exceeds the limit of " +
                                      std::to_string(operations_max) + " operations; split it"))};
}

rpc::ListLimit MultiGetListLimit(const Limits& limits) {
  return {.length_max = limits.batch_operations_max, .refusal = StatusOf(TooManyKeys(limits))};
}

// Waits for the replica without an allocation.
template <typename Response>
struct PendingWrite final : CommandWaiter {
  void OnReply(const CommandReply& given) override {
    reply = given;
    call->Post([this] { Respond(); });
  }
  void Respond() const {
    if (reply.status != CommandStatus::kDone) {
      return call->End(StatusOfFailure(reply.status, RequestKind::kWrite, *replica));
    }
    if (reply.outcome.code == Outcome::Code::kAuthChanged) {
      return call->Restart();
    }
    const std::optional<RpcError> error = Answer(reply.outcome, *response);
    call->End(error ? StatusOf(*error) : rpc::RpcStatus{});
  }

  const Replica* replica = nullptr;
  CallContext* call = nullptr;
  Response* response = nullptr;
  WriteOrError write;  // The command points into this.
  CommandReply reply;
};

// Worker threads only. Restarts the call once the cluster level allows range deletes.
void RaiseLevelForRangeDeletes(KvService& service, CallContext& call) {
  constexpr std::uint64_t kLevelRetryMs = 100;
  const auto obstacle = service.level.RaiseTo(kLevelOfRangeDeletes);
  if (!obstacle) {
    call.Post([&call] { call.Restart(); });
  } else if (obstacle->member.empty()) {
    call.End(
        StatusOf(Overloaded("DeleteRange waits for the cluster level to rise", kLevelRetryMs)));
  } else {
    call.End(StatusOf(RpcErrorOf(
        CommandStatus::kRefused, RequestKind::kWrite, {},
        "DeleteRange needs cluster level " + std::to_string(kLevelOfRangeDeletes) + ", but " +
            obstacle->member +
            "; nothing was deleted: upgrade, start or remove that member, or delete key by key")));
  }
}

// A member of an older release would stop at a range delete. A node without a leader answers as
// for any write, rather than occupy a worker.
void AwaitLevelOfRangeDeletes(KvService& service, CallContext& call) {
  service.replica.Read([&service, &call](CommandStatus status) {
    service.workers.Submit([&service, &call, status] {
      status == CommandStatus::kDone
          ? RaiseLevelForRangeDeletes(service, call)
          : call.End(StatusOfFailure(status, RequestKind::kRead, service.replica));
    });
  });
}

template <typename Request, typename Response>
void AnswerWrite(KvService& service, CallContext& call, const Request& request, Response& response,
                 PendingWrite<Response>& pending) {
  if (!service.availability.is_open()) {
    return call.End(StatusOf(service.availability.WhyClosed()));
  }
  pending.write = Validate(request, service.limits);
  if (const auto* error = std::get_if<RpcError>(&pending.write)) {
    return call.End(StatusOf(*error));
  }
  const ValidatedWrite& write = std::get<ValidatedWrite>(pending.write);
  if (write.kind == Command::Kind::kDeleteRange &&
      service.replica.cluster_level() < kLevelOfRangeDeletes) {
    return AwaitLevelOfRangeDeletes(service, call);
  }
  pending.replica = &service.replica;
  pending.call = &call;
  pending.response = &response;
  const Author author{.user = call.access().user(), .auth_revision = call.access().revision()};
  const Command command = write.AsCommand(author);
  const bool may_forward = call.Metadata("firn-forward") != "no";
  service.replica.Submit(command, may_forward, pending);
}

// Calls `reply` once the store is fresh enough. `is_fresh`: authorization has already ensured that.
void AwaitFreshness(Replica& replica, bool is_fresh, const v1::Consistency& consistency,
                    const ReadCallback& reply) {
  if (is_fresh) {
    reply(CommandStatus::kDone);
  } else if (consistency.has_stale()) {
    replica.ReadStale(consistency.stale().max_age_ms(), reply);
  } else {
    replica.Read(reply);
  }
}

// Lets callbacks reach the arguments of a get without an allocation.
struct PendingGet {
  KvService& service;
  CallContext& call;
  const v1::GetRequest& request;
  v1::GetResponse& response;
};

void RespondWithValue(const PendingGet& get, Result<TracedRead> read) {
  if (!read) {
    return get.call.End(StatusOf(RpcErrorOf(read.error())));
  }
  if (get.call.NeedsRestart()) {
    return get.call.Post([&call = get.call] { call.Restart(); });
  }
  if (read->value) {
    if (!get.call.Reserve(read->value->size())) {
      return get.call.RetryWithMemory();
    }
    get.response.set_found(true);
    get.response.set_value(*std::move(read->value));
    get.response.set_revision(read->sequence.value);
  }
  get.call.End({});
}

void ReadValue(const PendingGet& get, CommandStatus status) {
  if (get.call.IsAbandoned()) {
    return get.call.End(StatusOf(Cancelled()));
  }
  if (status != CommandStatus::kDone) {
    return get.call.End(StatusOfFailure(status, RequestKind::kRead, get.service.replica));
  }
  if (auto read = get.service.replica.engine()->GetInMemory(get.request.key()); !read) {
    RespondWithValue(get, read.error());
  } else if (*read) {
    RespondWithValue(get, **std::move(read));
  } else {
    get.call.PostRead(get.service.workers, [&get] {
      Result<TracedRead> from_disk = get.service.replica.engine()->Get(get.request.key(), {});
      RespondWithValue(get, std::move(from_disk));
    });
  }
}

void AnswerGet(KvService& service, CallContext& call, const v1::GetRequest& request,
               v1::GetResponse& response, std::optional<PendingGet>& pending) {
  if (!service.availability.is_open()) {
    return call.End(StatusOf(service.availability.WhyClosed()));
  }
  if (const auto error = CheckKey(request.key(), service.limits)) {
    return call.End(StatusOf(*error));
  }
  const PendingGet& get = pending.emplace(PendingGet{service, call, request, response});
  if (call.is_fresh()) {
    return ReadValue(get, CommandStatus::kDone);
  }
  AwaitFreshness(service.replica, false, request.consistency(), [&get](CommandStatus status) {
    get.call.Post([&get, status] { ReadValue(get, status); });
  });
}

PinnedState PinNow(const Replica& replica) {
  const std::shared_ptr<Engine> engine = replica.engine();
  return {.engine = engine, .snapshot = engine->TakeSnapshot()};
}

template <typename Request, typename Response>
void AnswerSnapshotRead(KvService& service, CallContext& call, const Request& request,
                        Response& response) {
  if (!service.availability.is_open()) {
    return call.End(StatusOf(service.availability.WhyClosed()));
  }
  if (const auto error = CheckRead(request, service.limits)) {
    return call.End(StatusOf(*error));
  }
  const auto read = [&service, &call, &request, &response](CommandStatus status) {
    if (status != CommandStatus::kDone) {
      return call.End(StatusOfFailure(status, RequestKind::kRead, service.replica));
    }
    const PinnedState state = PinNow(service.replica);
    if (call.NeedsRestart()) {
      return call.Post([&call] { call.Restart(); });
    }
    const std::optional<RpcError> error = ReadAt(
        state, request, {service.limits, std::bind_front(&CallContext::Reserve, &call)}, response);
    if (call.is_over_budget()) {
      return call.RetryWithMemory();
    }
    call.End(error ? StatusOf(*error) : rpc::RpcStatus{});
  };
  AwaitFreshness(service.replica, call.is_fresh(), request.consistency(),
                 [&service, &call, read](CommandStatus status) {
                   call.PostRead(service.workers, [read, status] { read(status); });
                 });
}

struct PendingScan {
  KvService& service;
  CallContext& call;
  const v1::ScanRequest& request;
  v1::ScanResponse& response;
  ScanPlan plan;
  std::uint64_t pin = 0;  // 0 for the first page.
  std::optional<PinnedState> state{};
};

void ReadPage(PendingScan& scan) {
  KvService& service = scan.service;
  Result<bool> has_more = false;
  if (!scan.plan.is_empty()) {
    Iterator iterator = OpenScan(*scan.state, scan.plan);
    has_more = FillPage(iterator, scan.plan, service.limits.page_bytes_max, scan.response);
  }
  if (!has_more) {
    return scan.call.End(StatusOf(RpcErrorOf(has_more.error())));
  }
  if (!scan.call.Reserve(scan.response.ByteSizeLong())) {
    scan.state.reset();
    return scan.call.RetryWithMemory();
  }
  const bool has_enough = scan.request.stop_at_limit() &&
                          std::cmp_equal(scan.response.entries_size(), scan.request.limit());
  if (*has_more && !has_enough) {
    if (scan.pin == 0) {
      scan.pin = service.pins.Add(*scan.state, scan.call.IdentifyConnection());
    }
    const PageToken token{.node = service.replica.identity().node,
                          .pin = scan.pin,
                          .revision = scan.state->snapshot.sequence(),
                          .query = QueryHash(scan.request),
                          .last_key = scan.response.entries().rbegin()->key()};
    scan.response.set_next_page_token(service.seal.Seal(token));
  } else if (scan.pin != 0) {
    service.pins.Finish(scan.pin);
  }
  scan.call.End({});
}

void ReadFirstPage(PendingScan& scan, CommandStatus status) {
  if (status != CommandStatus::kDone) {
    return scan.call.End(StatusOfFailure(status, RequestKind::kRead, scan.service.replica));
  }
  scan.state = PinNow(scan.service.replica);
  if (scan.call.NeedsRestart()) {
    scan.state.reset();
    return scan.call.Post([&call = scan.call] { call.Restart(); });
  }
  ReadPage(scan);
}

void ResumeScan(PendingScan& scan) {
  KvService& service = scan.service;
  const auto opened = TokenOf(scan.request, service.seal, service.replica.identity().node);
  if (const auto* error = std::get_if<RpcError>(&opened)) {
    return scan.call.End(StatusOf(*error));
  }
  const PageToken& token = std::get<PageToken>(opened);
  scan.pin = token.pin;
  scan.state = service.pins.Use(scan.pin);
  if (!scan.state) {
    return scan.call.End(StatusOf(ScanExpired("the snapshot at revision " +
                                              std::to_string(token.revision) + " has expired")));
  }
  scan.plan.ContinueAfter(token.last_key);
  scan.call.PostRead(service.workers, [&scan] { ReadPage(scan); });
}

// Returns one page, with a token for the next.
void AnswerScan(KvService& service, CallContext& call, const v1::ScanRequest& request,
                v1::ScanResponse& response, std::optional<PendingScan>& pending) {
  if (!service.availability.is_open()) {
    return call.End(StatusOf(service.availability.WhyClosed()));
  }
  auto plan = PlanOf(request, service.limits);
  if (const auto* error = std::get_if<RpcError>(&plan)) {
    return call.End(StatusOf(*error));
  }
  PendingScan& scan = pending.emplace(
      PendingScan{service, call, request, response, std::move(std::get<ScanPlan>(plan))});
  if (!request.page_token().empty()) {
    return ResumeScan(scan);
  }
  AwaitFreshness(
      service.replica, call.is_fresh(), request.consistency(), [&scan](CommandStatus status) {
        scan.call.PostRead(scan.service.workers, [&scan, status] { ReadFirstPage(scan, status); });
      });
}

// Sends all pages as fast as the client reads. One task at a time owns the fields.
class ScanSender final : public WatchedStream<KvService, v1::ScanRequest, v1::ScanResponse>,
                         public std::enable_shared_from_this<ScanSender> {
 public:
  using WatchedStream::WatchedStream;

 private:
  static constexpr std::uint64_t kScanRetryMs = 1'000;

  void Receive(const v1::ScanRequest& request, const Verdict& verdict) override {
    if (!service_.availability.is_open()) {
      return Refuse(service_.availability.WhyClosed());
    }
    auto plan = PlanOf(request, service_.limits);
    if (const auto* error = std::get_if<RpcError>(&plan)) {
      return Refuse(*error);
    }
    if (!request.page_token().empty() || request.stop_at_limit()) {
      return Refuse(
          InvalidRequest("ScanStream does not accept a page token or stop_at_limit: use Scan"));
    }
    if (!RegisterWith(service_.streams)) {
      return Refuse(Overloaded("too many streaming scans", kScanRetryMs));
    }
    request_ = request;
    permitted_at_ = verdict.access.revision();
    plan_ = std::move(std::get<ScanPlan>(plan));
    AwaitFreshness(service_.replica, verdict.is_fresh, request.consistency(),
                   [self = shared_from_this()](CommandStatus status) {
                     self->service_.workers.Submit([self, status] { self->Open(status); });
                   });
  }

  void HasRoomAgain() override {
    service_.workers.Submit([self = shared_from_this()] {
      const rpc::RpcStatus permitted = self->stream_.Recheck(self->request_, self->permitted_at_);
      permitted.ok() ? self->SendPage() : self->outbox_->End(permitted);
    });
  }

  void Open(CommandStatus status) {
    if (status != CommandStatus::kDone) {
      return outbox_->End(StatusOfFailure(status, RequestKind::kRead, service_.replica));
    }
    if (plan_.is_empty()) {
      return outbox_->End({});
    }
    // The snapshot must be of the auth revision that permitted the scan.
    do {
      if (const rpc::RpcStatus permitted = stream_.Recheck(request_, permitted_at_);
          !permitted.ok()) {
        return outbox_->End(permitted);
      }
      state_ = PinNow(service_.replica);
    } while (stream_.method.auth_revision() != permitted_at_);
    SendPage();
  }

  // Each page has its own iterator, which would otherwise pin memtables while the client stalls.
  void SendPage() {
    Iterator iterator = OpenScan(*state_, plan_);
    v1::ScanResponse page;
    const Result<bool> has_more = FillPage(iterator, plan_, service_.limits.page_bytes_max, page);
    if (!has_more) {
      return Refuse(RpcErrorOf(has_more.error()));
    }
    const std::optional<rpc::ResponseCharge> admitted = outbox_->Admit(page.ByteSizeLong());
    if (!admitted) {
      return;
    }
    if (!*has_more) {
      return SendLast(page);
    }
    plan_.ContinueAfter(page.entries().rbegin()->key());
    Send(page);
  }

  v1::ScanRequest request_;
  std::uint64_t permitted_at_ = 0;  // Auth revision of the last check.
  ScanPlan plan_;
  std::optional<PinnedState> state_;
};

}  // namespace

std::span<const Method> KvService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/firn.v1.KVService/Get",
       .rule = OrStale(ByRequest<AuthorizeGet>("read access to the key"), IsStale<v1::GetRequest>),
       .handler = Unary<AnswerGet>(),
       .group = RequestGroup::kGet},
      {.path = "/firn.v1.KVService/MultiGet",
       .rule = OrStale(ByRequest<AuthorizeMultiGet>("read access to each key"),
                       IsStale<v1::MultiGetRequest>),
       .handler = Unary<AnswerSnapshotRead<v1::MultiGetRequest, v1::MultiGetResponse>>(),
       .group = RequestGroup::kGet,
       .list_limit = MultiGetListLimit},
      {.path = "/firn.v1.KVService/Put",
       .rule = ByRequest<AuthorizeWrite<v1::PutRequest>>("write access to the key",
                                                         AuthFreshness::kLog),
       .handler = Unary<AnswerWrite<v1::PutRequest, v1::PutResponse>>(),
       .group = RequestGroup::kWrite},
      {.path = "/firn.v1.KVService/Delete",
       .rule = ByRequest<AuthorizeWrite<v1::DeleteRequest>>("write access to the key",
                                                            AuthFreshness::kLog),
       .handler = Unary<AnswerWrite<v1::DeleteRequest, v1::DeleteResponse>>(),
       .group = RequestGroup::kWrite},
      {.path = "/firn.v1.KVService/DeleteRange",
       .rule = ByRequest<kAuthorizeDeleteRange>("write access to the range", AuthFreshness::kLog),
       .handler = Unary<AnswerWrite<v1::DeleteRangeRequest, v1::DeleteRangeResponse>>(),
       .group = RequestGroup::kWrite},
      {.path = "/firn.v1.KVService/Scan",
       .rule = OrStale(ByRequest<kAuthorizeRangeRead<v1::ScanRequest>>("read access to the range"),
                       IsStale<v1::ScanRequest>),
       .handler = Unary<AnswerScan>(),
       .group = RequestGroup::kScan},
      {.path = "/firn.v1.KVService/ScanStream",
       .rule = OrStale(ByRequest<kAuthorizeRangeRead<v1::ScanRequest>>("read access to the range"),
                       IsStale<v1::ScanRequest>),
       .handler = ServerStream<ScanSender>(),
       .group = RequestGroup::kScan},
      {.path = "/firn.v1.KVService/Estimate",
       .rule =
           OrStale(ByRequest<kAuthorizeRangeRead<v1::EstimateRequest>>("read access to the range"),
                   IsStale<v1::EstimateRequest>),
       .handler = Unary<AnswerSnapshotRead<v1::EstimateRequest, v1::EstimateResponse>>(),
       .group = RequestGroup::kScan},
      {.path = "/firn.v1.KVService/BatchWrite",
       .rule = ByRequest<AuthorizeBatch>("write access to each key", AuthFreshness::kLog),
       .handler = Unary<AnswerWrite<v1::BatchWriteRequest, v1::BatchWriteResponse>>(),
       .group = RequestGroup::kWrite,
       .list_limit = BatchListLimit},
      {.path = "/firn.v1.KVService/CompareAndSet",
       .rule =
           ByRequest<AuthorizeCompareAndSet>("read-write access to the key", AuthFreshness::kLog),
       .handler = Unary<AnswerWrite<v1::CompareAndSetRequest, v1::CompareAndSetResponse>>(),
       .group = RequestGroup::kWrite},
      {.path = "/firn.v1.KVService/OpenSession",
       .rule = AnyUser(),
       .handler = Unary<AnswerWrite<v1::OpenSessionRequest, v1::OpenSessionResponse>>()},
      {.path = "/firn.v1.KVService/CloseSession",
       .rule = AnyUser(),  // The log treats other users' sessions as unknown.
       .handler = Unary<AnswerWrite<v1::CloseSessionRequest, v1::CloseSessionResponse>>()},
  };
  return kMethods;
}

}  // namespace firn::server
