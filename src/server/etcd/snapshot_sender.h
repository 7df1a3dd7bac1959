// SPDX-License-Identifier: Apache-2.0
//
// Serves Snapshot: sends a SnapshotExport and its SHA-256. One task on the copying thread does each
// step, and only while the outbox has room. The export pins history, so a stream counts as an open
// scan, and ends if its client stalls.
//
// A stream reserves its buffers and its plan in the request budget, and waits if they do not fit.
// One plan at a time is exempt, or the snapshot of a large store would keep the overdraft from
// lists. So large plans take turns.
#pragma once

#include <openssl/evp.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "etcd/rpc.pb.h"
#include "rpc/response_account.h"
#include "server/etcd/maintenance_service.h"
#include "server/etcd/snapshot_export.h"
#include "server/service/stream_handler.h"

namespace firn::server {

class SnapshotSender final
    : public TypedStream<EtcdMaintenanceService, etcdserverpb::SnapshotRequest,
                         etcdserverpb::SnapshotResponse>,
      public std::enable_shared_from_this<SnapshotSender> {
 public:
  using TypedStream::TypedStream;
  ~SnapshotSender() override;
  void Receive(const etcdserverpb::SnapshotRequest& request, const Verdict& verdict) override;
  void ReceiveEnd() override;
  void HasRoomAgain() override { ScheduleStep(); }
  void Leave() override { has_left_ = true; }

 private:
  void ScheduleStep();
  std::optional<rpc::RpcStatus> Step();
  Result<void> BeginExport();
  void Send(std::string_view blob, std::uint64_t remaining_bytes);
  void ScheduleStepLater();
  bool TryToExemptPlan();
  void ReservePlan();
  void Release();
  // Returns a function that releases the export from any thread, and then calls `end_stream`.
  std::function<void()> Canceller(std::function<void(Outbox&)> end_stream);

  std::atomic<bool> has_left_{false};
  std::optional<std::uint64_t> slot_;
  std::string user_;
  // Owned by the copying thread.
  std::uint64_t permitted_at_ = 0;  // Auth revision of the last check.
  SnapshotRegistry::Registration registration_;
  std::optional<rpc::ResponseCharge> reserved_;
  std::size_t expected_plan_bytes_ = 0;
  bool awaits_exemption_ = false;
  std::shared_ptr<SnapshotExport> export_;
  std::uint64_t estimated_bytes_ = 0;
  std::string part_;
  std::string_view unsent_;  // The rest of `part_`.
  std::uint64_t sent_bytes_ = 0;
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> sum_{EVP_MD_CTX_new(), EVP_MD_CTX_free};
};

}  // namespace firn::server
