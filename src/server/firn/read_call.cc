// SPDX-License-Identifier: Apache-2.0
#include "server/firn/read_call.h"

#include <cstdint>
#include <string>
#include <utility>
#include <variant>

#include "db/traced_multi_get.h"
#include "server/firn/change_pages.h"
#include "server/firn/query_reader.h"
#include "server/firn/token_owners.h"

namespace firn::server {

void ReadCall::Start() {
  if (const std::optional<RpcError> error =
          PlanRead(request_, service_.limits, plan_, call().MayHaveUnknownFields())) {
    return call().End(StatusOf(*error));
  }
  has_few_keys_ = AreFewKeys(request_, plan_.spans);
  has_rest_ = false;
  const Access& access = call().access();
  RenewSnapshots(service_, call(), request_.renew_snapshots());
  if (!plan_.hold.spans.empty()) {
    if (hold_ == nullptr) {
      hold_ = std::make_unique<HoldRequest>(service_, call(), plan_, response_);
    }
    // The read must see the writes that preceded the grant. A leader has applied them.
    return hold_->Start([this](const rpc::RpcStatus& status) {
      const bool leads = service_.replica.Status().raft.leader == service_.replica.identity().node;
      status.ok() ? ReadCurrent({}, leads) : Fail(status);
    });
  }
  SendHoldUpdate(service_.replica, access, plan_.hold);
  if (!request_.has_snapshot()) {
    return ReadCurrent(request_.consistency(), call().is_fresh());
  }
  const auto state = service_.snapshots.Use(request_.snapshot(), access.user());
  const auto* error = std::get_if<RpcError>(&state);
  error != nullptr ? ReadAtOwner(*error) : ReadPinned(std::get<PinnedState>(state));
}

// The owner gets only the read, which it may have to repeat. This member does the rest.
void ReadCall::ReadAtOwner(const RpcError& refusal) {
  v1::ReadRequest read = request_;
  read.clear_hold();
  read.clear_renew_snapshots();
  read.clear_release_snapshots();
  read.clear_release_hold_id();
  AskOwner(service_, call(), {request_.snapshot(), refusal}, read,
           [this](const rpc::RpcStatus& status) { ReleaseAndEnd(status); });
}

CachedReads::Outcome ReadCall::ReadWithoutView() {
  return OpensSnapshot() || plan_.changes != nullptr
             ? CachedReads::Outcome::kNeedsSnapshot
             : ReadCached(*service_.replica.engine(), nullptr);
}

bool ReadCall::ReadInMemory(const StoreView& view) {
  if (plan_.changes != nullptr &&
      !AddNoChangesToRead(service_, view, request_.changes(), *plan_.changes, response_)) {
    return false;
  }
  return ReadCached(view.engine(), &view.snapshot()) == CachedReads::Outcome::kRead;
}

CachedReads::Outcome ReadCall::ReadCached(const Engine& engine, const Snapshot* snapshot) {
  using enum CachedReads::Outcome;
  CachedReads reads(plan_.spans.size() + plan_.keyspaces.size());
  AddQueryKeys(request_, plan_.spans, reads);
  KeyspaceVerifier::AddRows(plan_.keyspaces, reads);
  if (const auto outcome = MultiGetInMemory(engine, snapshot, reads); outcome != kRead) {
    return outcome;
  }
  ReadEncoder encoder = NewEncoder(service_.replica.WallOffset());
  const bool is_answered = service_.keyspaces.VerifyRows(plan_.keyspaces, reads) &&
                           EncodeQueries(request_, reads, read_limits(), encoder);
  return is_answered ? kRead : kGaveUp;
}

std::optional<RpcError> ReadCall::Read(const StoreView& view) {
  if (std::optional<RpcError> error = service_.keyspaces.Verify(view, plan_.keyspaces)) {
    return error;
  }
  ReadEncoder encoder = NewEncoder(view.wall_offset());
  std::optional<RpcError> error = ReadQueries({.view = view,
                                               .request = request_,
                                               .spans = plan_.spans,
                                               .limits = read_limits(),
                                               .clock = service_.clock},
                                              encoder);
  has_rest_ = encoder.has_rest();
  if (plan_.changes != nullptr && !error && !call().is_over_budget()) {
    AddChangesToRead(service_, view, request_.changes(), *plan_.changes, response_);
    call().Reserve(encoder.size() + response_.ByteSizeLong());
  }
  return error;
}

ReadEncoder ReadCall::NewEncoder(UnixTime wall_offset) const {
  return {request_, service_.replica.identity().cluster, wall_offset, call().encoded_fields()};
}

bool ReadCall::OpensSnapshot() const {
  return request_.open_snapshot() == v1::ReadRequest::OPEN_SNAPSHOT_ALWAYS ||
         (request_.open_snapshot() == v1::ReadRequest::OPEN_SNAPSHOT_IF_REST && has_rest_);
}

void ReadCall::Finish(const PinnedState& state) {
  if (call().IsAbandoned()) {
    return Fail(StatusOf(Cancelled()));
  }
  if (OpensSnapshot()) {
    auto token =
        service_.snapshots.Open(state, {call().access().user(), call().GetCredentials().address});
    if (const auto* error = std::get_if<RpcError>(&token)) {
      return Fail(StatusOf(*error));
    }
    response_.set_snapshot(std::get<std::string>(std::move(token)));
    response_.set_snapshot_timeout_ms(
        static_cast<std::uint64_t>(service_.limits.scan_idle_max.count()));
  }
  FinishWithoutView();
}

void ReadCall::FinishWithoutView() {
  if (hold_ != nullptr) {
    hold_->Keep();
  }
  if (request_.queries().empty() && plan_.changes == nullptr) {
    const Replica& replica = service_.replica;
    const auto now = std::max(replica.ClusterNow() + replica.WallOffset(), UnixTime{0});
    const auto latest = std::max(replica.ClusterNowMax() + replica.WallOffset(), now);
    response_.set_clock_min_ms(static_cast<std::uint64_t>(now.count()));
    response_.set_clock_max_ms(static_cast<std::uint64_t>(latest.count()));
  }
  ReleaseAndEnd({});
}

void ReadCall::Fail(const rpc::RpcStatus& status) { ReleaseAndEnd(status); }

// A read that has failed keeps its own snapshot, so that the client can send it again.
void ReadCall::ReleaseAndEnd(const rpc::RpcStatus& status) {
  ReleaseSnapshots(service_, call(), request_.release_snapshots(),
                   status.ok() ? std::string_view() : request_.snapshot());
  SendHoldUpdate(service_.replica, call().access(), {.id = request_.release_hold_id()});
  call().End(status);
}

}  // namespace firn::server
