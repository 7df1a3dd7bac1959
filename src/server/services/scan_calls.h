// SPDX-License-Identifier: Apache-2.0
//
// Scans under way: one page at a time with tokens between them (Scan), or all pages as fast as they
// are taken (ScanStream). At most one page of each is in memory.
#pragma once

#include <optional>

#include "firn/v1/kv.pb.h"
#include "server/services/page.h"
#include "server/services/service_context.h"
#include "server/services/stream_call.h"
#include "server/services/unary_call.h"

namespace firn::server {

// Answers once the store is as fresh as a read with this consistency needs.
void AwaitFreshness(Replica& replica, const v1::Consistency& consistency,
                    const std::function<void(CommandStatus)>& reply);

// One page. It is read on a worker.
class ScanCall final : public TypedCall<v1::ScanRequest, v1::ScanResponse> {
 public:
  using TypedCall::TypedCall;

 private:
  void Begin() override;
  std::optional<RpcError> Resume();
  void ReadFirstPage();
  void ReadPage();
  void AttachPageToken();

  ScanPlan plan_;
  CommandStatus status_ = CommandStatus::kStopped;
  std::uint64_t pin_ = 0;
  std::optional<PinnedState> state_;
};

// All pages. Workers read them.
class ScanStreamCall final : public StreamCall {
 public:
  using StreamCall::StreamCall;

 private:
  google::protobuf::Message& request() override { return request_; }
  void Begin() override;
  void GoOn() override;
  void Open();
  void ReadPage();

  ScanPlan plan_;
  CommandStatus status_ = CommandStatus::kStopped;
  std::optional<PinnedState> state_;
  std::optional<Iterator> iterator_;  // Of the state.
  v1::ScanRequest request_;
  v1::ScanResponse page_;
};

}  // namespace firn::server
