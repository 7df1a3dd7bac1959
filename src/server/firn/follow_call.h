// SPDX-License-Identifier: Apache-2.0
//
// One call of DatabaseService.Follow. It reads pages of its own until it has caught up, and then
// parks in ChangePolls, which pushes new commits to it. If its client falls behind, it returns to
// its own pages. So it holds at most the outbox's capacity and one page, and delays no writer.
//
// At any time it waits for exactly one thing: a quorum, a worker, room in the outbox, or changes.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>

#include "server/firn/database_service.h"
#include "server/firn/database_validation.h"
#include "server/service/stream_handler.h"

namespace firn::server {

class FollowCall final
    : public TypedStream<DatabaseService, v1::ChangesRequest, v1::ChangesResponse>,
      public std::enable_shared_from_this<FollowCall> {
 public:
  using TypedStream::TypedStream;

 private:
  void Receive(const v1::ChangesRequest& request, const Verdict& verdict) override;
  void Leave() override { has_left_ = true; }
  void HasRoomAgain() override { SendPageSoon(); }

  void Confirm(bool is_fresh);
  void SendPageSoon();
  void SendPage();
  rpc::RpcStatus ReadPage(v1::ChangesResponse& page);
  void Park();
  bool Push(std::uint64_t after, rpc::Rope response);

  v1::ChangesRequest request_;
  ChangesPlan plan_;
  ClientQuota::Slot slot_;
  std::uint64_t permitted_at_ = 0;
  JwtExpiry expiry_;
  std::chrono::nanoseconds confirm_at_{0};
  bool owes_response_ = false;  // A quorum has confirmed the member, which the client must learn.
  std::atomic<bool> has_left_{false};
};

}  // namespace firn::server
