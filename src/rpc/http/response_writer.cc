// SPDX-License-Identifier: Apache-2.0
#include "rpc/http/response_writer.h"

#include <utility>

namespace firn::rpc {

std::shared_ptr<ResponseWriter> ResponseWriter::HandleOf(
    const std::shared_ptr<ResponseWriter>& writer) {
  return {writer.get(), [writer](ResponseWriter* dropped) { dropped->Finish(true); }};
}

void ResponseWriter::Listen(Events events) {
  std::function<void()> cancelled;
  {
    MutexLock lock(mutex_);
    if (is_cancelled_) {
      cancelled = std::move(events.cancelled);
    } else if (!has_ended_) {
      events_ = std::move(events);
    }
  }
  if (cancelled) {
    cancelled();
  }
}

void ResponseWriter::Send(HttpResponse response) {
  {
    MutexLock lock(mutex_);
    if (!has_ended_ && !is_closed_) {
      charge_.Resize(response.body.size());
      output_.response = std::move(response);
    }
  }
  End();
}

void ResponseWriter::Begin(HttpResponse response) {
  {
    MutexLock lock(mutex_);
    if (!has_ended_ && !is_closed_) {
      output_.is_stream = true;
      output_.parts = std::exchange(response.body, {});
      output_.response = std::move(response);
    }
  }
  Write({});  // Wakes the connection.
}

void ResponseWriter::Write(std::string part) {
  bool wakes = false;
  {
    MutexLock lock(mutex_);
    if (has_ended_ || is_closed_) {
      return;
    }
    output_.parts.empty() ? std::swap(output_.parts, part) : void(output_.parts += part);
    charge_.Resize(output_.parts.size());
    wakes = Wakes();
  }
  if (wakes) {
    wake_();
  }
}

void ResponseWriter::End() { Finish(false); }

void ResponseWriter::Finish(bool was_dropped) {
  Events dropped;  // The callbacks may own this object.
  bool wakes = false;
  {
    MutexLock lock(mutex_);
    if (std::exchange(has_ended_, true)) {
      return;
    }
    std::swap(dropped, events_);
    output_.has_ended = true;
    output_.was_dropped = was_dropped;
    wakes = Wakes();
  }
  if (wakes) {
    wake_();
  }
}

bool ResponseWriter::HasRoom() {
  MutexLock lock(mutex_);
  const bool has_room = output_.parts.size() < room_;
  was_full_ = was_full_ || !has_room;
  return has_room;
}

ResponseWriter::Output ResponseWriter::Take() {
  std::function<void()> has_room_again;
  Output output;
  {
    MutexLock lock(mutex_);
    is_woken_ = false;
    std::swap(output, output_);
    output.charge = charge_.Split(charge_.bytes());
    if (std::exchange(was_full_, false)) {
      has_room_again = events_.has_room_again;
    }
  }
  if (has_room_again) {
    has_room_again();
  }
  return output;
}

void ResponseWriter::Cancel() {
  std::function<void()> cancelled;
  {
    MutexLock lock(mutex_);
    is_cancelled_ = true;
    cancelled = std::exchange(events_.cancelled, nullptr);
  }
  if (cancelled) {
    cancelled();
  }
}

void ResponseWriter::Close() {
  Cancel();
  account_->Close();
  Events dropped;
  Output unsent;
  MutexLock lock(mutex_);
  is_closed_ = true;
  std::swap(dropped, events_);
  std::swap(unsent, output_);
  charge_.Resize(0);
}

}  // namespace firn::rpc
