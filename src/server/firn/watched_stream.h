// SPDX-License-Identifier: Apache-2.0
//
// A stream that holds a snapshot or checkpoint while it sends one response at a time. A StreamWatch
// cancels it if its reader stalls. The next response is due when HasRoomAgain is called.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "server/member/rpc_error.h"
#include "server/service/stream_handler.h"
#include "server/service/stream_watch.h"

namespace firn::server {

template <typename Service, typename Request, typename Response>
class WatchedStream : public TypedStream<Service, Request, Response> {
 public:
  using TypedStream<Service, Request, Response>::TypedStream;

 protected:
  // Call from Receive, before Send. Returns false if the watch is full.
  bool RegisterWith(StreamWatch& watch) {
    watch_ = &watch;
    slot_ = watch.Add([outbox = this->outbox_] {
      outbox->Abort(StatusOf(Cancelled(CauseOf(Limit::kIdleStream))));
    });
    return slot_.has_value();
  }

  // These compress on the calling thread, because a page would hold up the loop.
  void Send(const Response& response, std::string_view encoded_fields = {}) {
    watch_->Touch(*slot_);
    this->outbox_->PutAndPause(this->stream_.call->Frame(response, encoded_fields),
                               Outbox::Framing::kFramed);
  }
  void SendLast(const Response& response, std::string_view encoded_fields = {}) {
    watch_->Touch(*slot_);
    this->outbox_->Put(this->stream_.call->Frame(response, encoded_fields),
                       Outbox::Framing::kFramed);
    this->outbox_->End({});
  }
  void Refuse(const RpcError& error) { this->outbox_->End(StatusOf(error)); }

 private:
  void Leave() final {
    if (slot_) {
      watch_->Remove(*slot_);
    }
  }

  StreamWatch* watch_ = nullptr;
  std::optional<std::uint64_t> slot_;
};

}  // namespace firn::server
