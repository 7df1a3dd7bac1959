// SPDX-License-Identifier: Apache-2.0
//
// A write is validated, encoded and submitted to the replica, and completes once applied. A read
// waits until the store is fresh enough, then runs on the call's loop if the data is in memory and
// on a worker otherwise. Scans, long MultiGets and Estimate always read on a worker. A scan holds
// at most one page in memory.
//
// A write whose deadline passes may still be applied.
//
// The replica completes reads and writes in batches on its own task, so its callbacks only post
// each call to a loop or a worker.
#include "server/firn/kv_service.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "db/traced_multi_get.h"
#include "firn/v1/kv.pb.h"
#include "rpc/deferred_list.h"
#include "server/firn/deferred_validation.h"
#include "server/firn/open_session_call.h"
#include "server/firn/pending_write.h"
#include "server/firn/request_range.h"
#include "server/firn/scan_plan.h"
#include "server/firn/snapshot_reads.h"
#include "server/firn/span_access.h"
#include "server/firn/token_owners.h"
#include "server/firn/view_read.h"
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

// Validate refuses a list with a malformed operation, so it does not matter what follows that.
Denial AuthorizeBatch(const AccessQuery& query, const v1::BatchWriteRequest& request) {
  Denial denial = Denial::kNone;
  const auto check = [&](const v1::Operation& operation) {
    denial = query.MayWrite(
        {.key = operation.has_put() ? operation.put().key() : operation.delete_().key()});
    return denial == Denial::kNone;
  };
  if (rpc::DeferredElements(request).empty() || query.MayTakeLong()) {
    rpc::VisitElements(request, request.operations(), check);
  }
  return FirstOf(denial, query.access().IsKnown());
}

template <etcd::Permission::Kind Needed, typename Request>
Denial AuthorizeRange(const AccessQuery& query, const Request& request) {
  const RequestRange range(request.start(), request.end());
  return MayAccess(query.access(), Needed, "",
                   Span::Range(kDefaultKeyspace, range.lower, range.upper));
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
  const std::size_t operations_max = WriteOperationsMax(limits);
  const rpc::RpcStatus refusal =
      StatusOf(InvalidRequest("the batch exceeds the limit of " + std::to_string(operations_max) +
                                  " operations" + AdviceForOperations(limits),
                              CauseOf(Limit::kOperations)));
  return {.length_max = operations_max,
          .refusal = refusal,
          .deferred = {v1::BatchWriteRequest::kOperationsFieldNumber, operations_max, refusal}};
}

rpc::ListLimit MultiGetListLimit(const Limits& limits) {
  return {.length_max = limits.batch_operations_max, .refusal = StatusOf(TooManyKeys(limits))};
}

template <typename Response>
struct KvWrite final : PendingWrite {
  void OnOutcome(CallContext& call, const Outcome& outcome) override {
    const std::optional<RpcError> error = Answer(outcome, *response);
    error ? Reject(*error) : call.End({});
  }

  Response* response = nullptr;
};

template <typename Request, typename Response>
void AnswerWrite(KvService& service, CallContext& call, const Request& request, Response& response,
                 KvWrite<Response>& pending) {
  if (!service.availability.is_open()) {
    return call.End(StatusOf(service.availability.WhyClosed()));
  }
  pending.response = &response;
  pending.Submit(service, call, Validate(request, service.limits));
}

void AnswerBatch(KvService& service, CallContext& call, const v1::BatchWriteRequest& request,
                 v1::BatchWriteResponse& response, KvWrite<v1::BatchWriteResponse>& pending) {
  if (!service.availability.is_open()) {
    return call.End(StatusOf(service.availability.WhyClosed()));
  }
  pending.response = &response;
  ValidateThen(
      service, call, request, [&] { return Validate(request, service.limits); },
      [&](WriteOrError write) { pending.Submit(service, call, std::move(write)); });
}

// Reads the latest value without a view. Only a key that expires or may be a keyspace's needs one.
class GetCall final : public ViewRead {
 public:
  GetCall(KvService& service, CallContext& call, const v1::GetRequest& request,
          v1::GetResponse& response)
      : ViewRead(service, call, response),
        service_(service),
        request_(request),
        response_(response) {}

  void Start() {
    if (const auto error = CheckKey(request_.key(), service_.limits)) {
      call().End(StatusOf(*error));
    } else if (IsKeyspaceKey(request_.key())) {
      ReadCurrent(request_.consistency(), call().is_fresh());
    } else if (call().is_fresh()) {
      ReadLatest(CommandStatus::kDone);
    } else {
      AwaitFreshness(service_.replica, false, request_.consistency(), [this](CommandStatus status) {
        call().Post([this, status] { ReadLatest(status); });
      });
    }
  }

 private:
  void ReadLatest(CommandStatus status) {
    if (call().IsAbandoned()) {
      return call().End(StatusOf(Cancelled()));
    }
    if (status != CommandStatus::kDone) {
      return call().End(StatusOfFailure(status, RequestKind::kRead, service_.replica));
    }
    if (auto read = service_.replica.engine()->GetInMemory(request_.key()); !read) {
      Respond(read.error());
    } else if (*read) {
      Respond(**std::move(read));
    } else {
      call().PostRead(service_.workers, [this] {
        Result<TracedRead> from_disk = service_.replica.engine()->Get(request_.key(), {});
        Respond(std::move(from_disk));
      });
    }
  }

  void Respond(Result<TracedRead> read) {
    if (!read) {
      call().End(StatusOf(RpcErrorOf(read.error())));
    } else if (read->trace.expires != UnixTime{0}) {
      call().Post([this] { ReadCurrent(request_.consistency(), true); });
    } else if (call().NeedsRestart()) {
      call().Post([this] { call().Restart(); });
    } else {
      SetValue(*read) ? call().End({}) : call().RetryWithMemory();
    }
  }

  // Returns false if the response is over the budget.
  bool SetValue(TracedRead& read) {
    if (read.value && call().Reserve(read.value->size())) {
      response_.set_found(true);
      response_.set_value(*std::move(read.value));
      response_.set_revision(read.sequence.value);
    }
    return !call().is_over_budget();
  }

  bool MayBeInMemory() const override { return !IsKeyspaceKey(request_.key()); }

  bool ReadInMemory(const StoreView& view) override {
    auto read = view.engine().GetInMemory(request_.key(), &view.snapshot());
    return read && *read && SetValue(**read);
  }

  std::optional<RpcError> Read(const StoreView& view) override {
    Result<TracedRead> read = view.Get(kDefaultKeyspace, request_.key());
    if (!read) {
      return RpcErrorOf(read.error());
    }
    SetValue(*read);
    return std::nullopt;
  }

  KvService& service_;
  const v1::GetRequest& request_;
  v1::GetResponse& response_;
};

template <typename Request>
class SnapshotReadCall : public ViewRead {
 public:
  SnapshotReadCall(KvService& service, CallContext& call, const Request& request,
                   google::protobuf::Message& response)
      : ViewRead(service, call, response), service_(service), request_(request) {}

  void Start() {
    const std::optional<RpcError> error = CheckRead(request_, service_.limits);
    error ? call().End(StatusOf(*error)) : ReadCurrent(request_.consistency(), call().is_fresh());
  }

 protected:
  KvService& service_;
  const Request& request_;

 private:
  std::optional<RpcError> Read(const StoreView& view) final {
    return ReadAt(view, request_, read_limits(), call().encoded_fields());
  }
};

class MultiGetCall final : public SnapshotReadCall<v1::MultiGetRequest> {
 public:
  using SnapshotReadCall::SnapshotReadCall;

 private:
  bool MayBeInMemory() const override { return has_few_keys_; }
  CachedReads::Outcome ReadWithoutView() override {
    return ReadCached(*service_.replica.engine(), nullptr);
  }
  bool ReadInMemory(const StoreView& view) override {
    return ReadCached(view.engine(), &view.snapshot()) == CachedReads::Outcome::kRead;
  }

  CachedReads::Outcome ReadCached(const Engine& engine, const Snapshot* snapshot) {
    CachedReads reads(static_cast<std::size_t>(request_.keys_size()));
    for (const std::string& key : request_.keys()) {
      reads.AddKey(key);
    }
    const CachedReads::Outcome outcome = MultiGetInMemory(engine, snapshot, reads);
    return outcome != CachedReads::Outcome::kRead ||
                   EncodeMultiGet(reads, read_limits(), call().encoded_fields())
               ? outcome
               : CachedReads::Outcome::kGaveUp;
  }

  const bool has_few_keys_ = std::cmp_less_equal(request_.keys_size(), CachedReads::kKeysMax) &&
                             std::ranges::none_of(request_.keys(), IsKeyspaceKey);
};

// Returns one page, with a token for the next.
class ScanCall final : public ViewRead {
 public:
  ScanCall(KvService& service, CallContext& call, const v1::ScanRequest& request,
           v1::ScanResponse& response)
      : ViewRead(service, call, response),
        service_(service),
        request_(request),
        response_(response) {}

  void Start() {
    auto plan = PlanOf(request_, service_.limits);
    if (const auto* error = std::get_if<RpcError>(&plan)) {
      return call().End(StatusOf(*error));
    }
    plan_ = std::move(std::get<ScanPlan>(plan));
    request_.page_token().empty() ? ReadCurrent(request_.consistency(), call().is_fresh())
                                  : Resume();
  }

 private:
  void Resume() {
    const auto opened = TokenOf(request_, service_.seal, service_.replica.identity().node);
    if (const auto* error = std::get_if<RpcError>(&opened)) {
      return AskOwner(service_, call(), {request_.page_token(), *error}, request_,
                      std::bind_front(&CallContext::End, &call()));
    }
    const PageToken& token = std::get<PageToken>(opened);
    pin_ = token.pin;
    const std::optional<PinnedState> state = service_.pins.Use(pin_);
    if (!state) {
      const char* why = service_.pins.WasEnded(pin_) ? kEndedByAdministrator : "has expired";
      return call().End(StatusOf(
          ScanExpired("the snapshot at revision " + std::to_string(token.revision) + " " + why)));
    }
    plan_.ContinueAfter(token.last_key);
    ReadPinned(*state);
  }

  std::optional<RpcError> Read(const StoreView& view) override {
    std::string& page = call().encoded_fields();
    Result<PageEnd> end = FillPage(view, plan_, service_.limits.page_bytes_max, page);
    if (!end) {
      return RpcErrorOf(end.error());
    }
    end_ = *std::move(end);
    call().Reserve(page.size());
    return std::nullopt;
  }

  void Finish(const PinnedState& state) override {
    const bool has_enough = request_.stop_at_limit() && end_.entries == request_.limit();
    if (end_.last_key && !has_enough) {
      if (pin_ == 0) {
        pin_ = service_.pins.Add(
            state, {.owner = {call().access().user(), call().GetCredentials().address},
                    .connection = call().IdentifyConnection()});
      }
      const PageToken token{.node = service_.replica.identity().node,
                            .pin = pin_,
                            .revision = state.view.revision(),
                            .query = QueryHash(request_),
                            .last_key = *end_.last_key};
      response_.set_next_page_token(service_.seal.Seal(token));
    } else if (pin_ != 0) {
      service_.pins.Finish(pin_);
    }
    call().End({});
  }

  KvService& service_;
  const v1::ScanRequest& request_;
  v1::ScanResponse& response_;
  ScanPlan plan_;
  std::uint64_t pin_ = 0;  // 0 for the first page.
  PageEnd end_;
};

template <typename Request, typename Response, typename Call = SnapshotReadCall<Request>>
constexpr MethodHandler KvRead() {
  return Unary<StartCall<Call, KvService, Request, Response>>();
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
    if (!RegisterWith(service_.streams, verdict)) {
      return Refuse(
          Overloaded(CauseOf(Limit::kStreamedScans), "too many streaming scans", kScanRetryMs));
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
    std::shared_ptr<const StoreView> view;
    do {
      if (const rpc::RpcStatus permitted = stream_.Recheck(request_, permitted_at_);
          !permitted.ok()) {
        return outbox_->End(permitted);
      }
      view = std::make_shared<const StoreView>(service_.replica.OpenView());
    } while (stream_.method.auth_revision() != permitted_at_);
    view_ = Pin(view, service_.registry, "scan", view->revision());
    SendPage();
  }

  // Each page has its own iterator, which would otherwise pin memtables while the client stalls.
  void SendPage() {
    const std::shared_ptr<const StoreView> view = view_.lock();
    if (view == nullptr) {
      return;
    }
    const UnixTime time = view->time();
    std::string page;
    const Result<PageEnd> end = FillPage(*view, plan_, service_.limits.page_bytes_max, page);
    if (!end) {
      return Refuse(RpcErrorOf(end.error()));
    }
    if (view->MustReadAgain(time)) {
      return Refresh(*view);
    }
    const std::optional<rpc::ResponseCharge> admitted = outbox_->Admit(page.size());
    if (!admitted) {
      return;
    }
    if (!end->last_key) {
      return SendLast({}, page);
    }
    plan_.ContinueAfter(*end->last_key);
    Send({}, page);
  }

  // Keeps the view, and hides its expired keys.
  void Refresh(const StoreView& view) {
    using enum Replica::ViewUse;
    service_.replica.Refresh(
        view, request_.consistency().has_stale() ? kStaleRead : kLaterRead,
        [self = shared_from_this()](CommandStatus status, const StoreView&) {
          self->service_.workers.Submit([self, status] { self->Resume(status); });
        });
  }

  void Resume(CommandStatus status) {
    status == CommandStatus::kDone
        ? SendPage()
        : outbox_->End(StatusOfFailure(status, RequestKind::kRead, service_.replica));
  }

  v1::ScanRequest request_;
  std::uint64_t permitted_at_ = 0;  // Auth revision of the last check.
  ScanPlan plan_;
  std::weak_ptr<const StoreView> view_;
};

}  // namespace

std::span<const Method> KvService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/firn.v1.KVService/Get",
       .rule = OrStale(ByRequest<AuthorizeGet>("read access to the key"), IsStale<v1::GetRequest>),
       .handler = KvRead<v1::GetRequest, v1::GetResponse, GetCall>(),
       .group = RequestGroup::kGet},
      {.path = "/firn.v1.KVService/MultiGet",
       .rule = OrStale(ByRequest<AuthorizeMultiGet>("read access to each key"),
                       IsStale<v1::MultiGetRequest>),
       .handler = KvRead<v1::MultiGetRequest, v1::MultiGetResponse, MultiGetCall>(),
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
       .handler = KvRead<v1::ScanRequest, v1::ScanResponse, ScanCall>(),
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
       .handler = KvRead<v1::EstimateRequest, v1::EstimateResponse>(),
       .group = RequestGroup::kScan},
      {.path = "/firn.v1.KVService/BatchWrite",
       .rule = ByRequest<AuthorizeBatch>("write access to each key", AuthFreshness::kLog),
       .handler = Unary<AnswerBatch>(),
       .group = RequestGroup::kWrite,
       .list_limit = BatchListLimit},
      {.path = "/firn.v1.KVService/CompareAndSet",
       .rule =
           ByRequest<AuthorizeCompareAndSet>("read-write access to the key", AuthFreshness::kLog),
       .handler = Unary<AnswerWrite<v1::CompareAndSetRequest, v1::CompareAndSetResponse>>(),
       .group = RequestGroup::kWrite},
      {.path = "/firn.v1.KVService/OpenSession",
       .rule = AnyUser(),
       .handler = Unary<StartCall<OpenSessionCall, KvService, v1::OpenSessionRequest,
                                  v1::OpenSessionResponse>>()},
      {.path = "/firn.v1.KVService/CloseSession",
       .rule = AnyUser(),  // The log closes only the user's own sessions.
       .handler = Unary<AnswerWrite<v1::CloseSessionRequest, v1::CloseSessionResponse>>()},
  };
  return kMethods;
}

}  // namespace firn::server
