// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/snapshot_sender.h"

#include <cstddef>
#include <utility>

#include "base/check.h"
#include "db/directory/plaintext_warning.h"
#include "net/log.h"
#include "replica/state/store_size.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_version.h"
#include "server/etcd/proto_conversion.h"

namespace firn::server {
namespace {

constexpr std::size_t kSnapshotChunkBytes = std::size_t{32} << 10;  // As in etcd.
// A part of the export, which may end with a large value, and the page that the writer fills.
constexpr std::size_t kSnapshotBufferBytes = std::size_t{6} << 20;
// A plan above this share of the budget waits until it can be the exempt one.
constexpr std::size_t kPlansPerBudget = 8;

}  // namespace

SnapshotSender::~SnapshotSender() {
  if (slot_) {
    service_.streams.Remove(*slot_);
  }
}

void SnapshotSender::Receive(const etcdserverpb::SnapshotRequest&, const Verdict& verdict) {
  if (slot_) {
    return outbox_->End(
        {rpc::RpcCode::kInvalidArgument, "Snapshot accepts only one request per call"});
  }
  user_ = verdict.access.user();
  permitted_at_ = verdict.access.revision();
  slot_ = service_.streams.Add(Canceller([](Outbox& outbox) { outbox.Abort(kErrTimeout); }));
  slot_ ? ScheduleStep() : outbox_->End(kErrTooManyRequests);
}

void SnapshotSender::ReceiveEnd() {
  if (!slot_) {
    outbox_->End(kErrNotOneRequest);
  }
}

void SnapshotSender::Release() {
  has_left_ = true;
  export_.reset();
  registration_.reset();
  unsent_ = {};
  std::string().swap(part_);
  reserved_.reset();
}

std::function<void()> SnapshotSender::Canceller(std::function<void(Outbox&)> end_stream) {
  return [&copying = service_.copying, weak = weak_from_this(), end = std::move(end_stream)] {
    copying.Submit([weak, end] {
      if (const std::shared_ptr<SnapshotSender> self = weak.lock()) {
        self->Release();
        end(*self->outbox_);
      }
    });
  };
}

void SnapshotSender::ScheduleStep() {
  service_.copying.Submit([self = shared_from_this()] {
    if (self->has_left_) {
      return;
    }
    if (const std::optional<rpc::RpcStatus> end = self->Step()) {
      self->Release();
      self->outbox_->End(*end);
    } else if (self->awaits_exemption_) {
      self->ScheduleStepLater();
    } else if (self->outbox_->HasRoom()) {
      self->ScheduleStep();
    }
  });
}

void SnapshotSender::ScheduleStepLater() {
  const auto resume = [self = shared_from_this()](bool is_serving, const ReplicaStatus&) {
    is_serving ? self->ScheduleStep() : self->outbox_->End(kErrTimeout);
  };
  service_.status_watch.Await({.holds = [](const ReplicaStatus&) { return true; }, .done = resume});
}

Result<void> SnapshotSender::BeginExport() {
  FIRN_TRY_ASSIGN(export_, SnapshotExport::Begin([this] { return service_.replica.etcd(); }));
  const auto end_stream = [](Outbox& outbox) {
    outbox.End({rpc::RpcCode::kAborted, std::string("etcdserver: the snapshot ") +
                                            kEndedByAdministrator + "; start it again"});
  };
  registration_ =
      service_.registry.Register({.purpose = "etcd snapshot",
                                  .owner = {user_, stream_.credentials.address},
                                  .revision = service_.replica.engine()->LatestSequence().value,
                                  .end = Canceller(end_stream)});
  estimated_bytes_ = StoreSizeOf(*service_.replica.engine()).in_use;
  EVP_DigestInit_ex(sum_.get(), EVP_sha256(), nullptr);
  // etcdctl cannot show a warning, so the node logs it.
  if (!service_.key_mark.Trailers().empty()) {
    net::Log(net::LogLevel::kWarning, "archive",
             {{"what", PlaintextWarning("an etcd snapshot", kPlaintextFileAdvice)}});
  }
  return {};
}

bool SnapshotSender::TryToExemptPlan() {
  if (service_.uncounted_export.expired()) {
    service_.uncounted_export = export_;
    awaits_exemption_ = false;
    expected_plan_bytes_ = 0;
  }
  return service_.uncounted_export.lock() == export_;
}

// A stream that waits holds no memory (I-S11). It asks for twice as much, so it plans only a few
// times.
void SnapshotSender::ReservePlan() {
  if (TryToExemptPlan()) {
    return reserved_->Resize(kSnapshotBufferBytes);
  }
  awaits_exemption_ = export_->plan_bytes() > outbox_->budget().limit / kPlansPerBudget;
  if (awaits_exemption_ || !reserved_->TryGrowTo(kSnapshotBufferBytes + export_->plan_bytes())) {
    expected_plan_bytes_ = 2 * export_->plan_bytes();
    export_->DropPlan();
    reserved_.reset();
  }
}

// Returns a status if the stream is over.
std::optional<rpc::RpcStatus> SnapshotSender::Step() {
  const auto& request = etcdserverpb::SnapshotRequest::default_instance();
  if (rpc::RpcStatus permitted = stream_.Recheck(request, permitted_at_); !permitted.ok()) {
    return permitted;
  }
  if (awaits_exemption_ && !TryToExemptPlan()) {
    return std::nullopt;
  }
  if (!reserved_) {
    reserved_ = outbox_->Admit(kSnapshotBufferBytes + expected_plan_bytes_);
    return std::nullopt;
  }
  if (const Result<void> begun = export_ ? Result<void>() : BeginExport(); !begun) {
    return EtcdStatusOf(begun.error());
  }
  if (unsent_.empty() && export_->is_done()) {
    std::string sum(static_cast<std::size_t>(EVP_MD_size(EVP_sha256())), '\0');
    EVP_DigestFinal_ex(sum_.get(), reinterpret_cast<unsigned char*>(sum.data()), nullptr);
    Send(sum, 0);
    return rpc::RpcStatus{};
  }
  if (unsent_.empty()) {
    Result<std::string> next = export_->Next();
    if (!next) {
      return EtcdStatusOf(next.error());
    }
    unsent_ = part_ = *std::move(next);
    ReservePlan();
  }
  service_.streams.Touch(*slot_);
  if (const std::string_view chunk = unsent_.substr(0, kSnapshotChunkBytes); !chunk.empty()) {
    unsent_.remove_prefix(chunk.size());
    sent_bytes_ += chunk.size();
    EVP_DigestUpdate(sum_.get(), chunk.data(), chunk.size());
    Send(chunk, export_->file_bytes().value_or(estimated_bytes_) - sent_bytes_);
  }
  return std::nullopt;
}

void SnapshotSender::Send(std::string_view blob, std::uint64_t remaining_bytes) {
  etcdserverpb::SnapshotResponse response;
  service_.node.FillHeader(*response.mutable_header(), export_->revision());
  response.set_remaining_bytes(remaining_bytes);
  response.set_blob(blob.data(), blob.size());
  response.set_version(kEtcdClusterVersion);
  outbox_->Put(Encode(response));
}

}  // namespace firn::server
