// SPDX-License-Identifier: Apache-2.0
//
// One call of DatabaseService.Exchange. Each read is an inner call, and so are all commits
// together. The outcomes that end in one pass of the loop leave in one response. Runs on the call's
// loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "server/firn/database_service.h"
#include "server/service/inner_call.h"

namespace firn::server {

class ExchangeCall {
 public:
  ExchangeCall(DatabaseService& service, CallContext& call, const v1::ExchangeRequest& request,
               v1::ExchangeResponse&)
      : service_(service), request_(request), outer_{call} {}

  void Start();

 private:
  template <typename Handler, typename Request, typename Response>
  class Operation;
  class ReadOperation;
  class CommitsOperation;

  // Reads that start together.
  struct ReadBatch {
    std::vector<int> indexes{};
    std::size_t started = 0;
    bool is_fresh = false;
    rpc::RpcStatus failure{};  // Unless this is OK, they end with it.
  };
  void AwaitFreshness();
  void StartReads(ReadBatch& batch);
  // Returns the fields of the response into which an outcome of this size goes.
  std::string& MakeRoomFor(std::size_t bytes);
  // Call after adding the operation's outcome.
  void NoteEnd(std::size_t operation);
  void Flush();
  std::chrono::nanoseconds age() const { return outer_.call.method().counts->Now() - began_; }

  DatabaseService& service_;
  const v1::ExchangeRequest& request_;
  OuterCall outer_;
  std::chrono::nanoseconds began_{0};
  ReadBatch own_reads_;                                 // Each sees to its own freshness.
  ReadBatch plain_reads_;                               // They share one round of confirmation.
  std::vector<std::unique_ptr<InnerCall>> operations_;  // The reads, and then the commits.
  std::vector<std::size_t> ended_;                      // Since the last flush.
  std::size_t unfinished_ = 0;                          // Includes those that have not started.
  std::size_t outcome_bytes_ = 0;                       // Of all responses.
  bool is_flush_due_ = false;
};

}  // namespace firn::server
