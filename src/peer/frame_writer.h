// SPDX-License-Identifier: Apache-2.0
//
// Writes a peer's queued frames to an open connection, on the calling thread and without blocking.
// Thread-safe: one thread at a time owns the output, and also writes what others queue meanwhile.
#pragma once

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>

#include "base/mutex.h"
#include "base/node_id.h"
#include "env/deferral_scope.h"
#include "peer/send_queue.h"

struct ssl_st;  // OpenSSL's SSL.

namespace firn {

struct TransportCore;

class FrameWriter final : public DeferredWork, public std::enable_shared_from_this<FrameWriter> {
 public:
  struct Connection {
    NodeId peer;
    int socket = -1;
    ssl_st* tls = nullptr;  // May be null. Only the writer may use it.
    // Called on the writing thread when the socket is full or has failed, or when that thread has
    // written its share. Nothing more is written until Resume.
    std::function<void(std::error_code)> paused;
  };

  // The core, the socket and its TLS state must stay valid until Close returns.
  FrameWriter(TransportCore& core, Connection connection);

  // Selects the frames that this connection carries.
  void SetClasses(SendClasses classes) FIRN_EXCLUDES(mutex_);
  void Flush() FIRN_EXCLUDES(mutex_);
  void RunDeferred() override { Flush(); }
  // Call once after each pause without an error, unless the writer is closed.
  void Resume() FIRN_EXCLUDES(mutex_);
  void SendHeartbeat() FIRN_EXCLUDES(mutex_);
  // Whether the socket has accepted bytes since the last call.
  bool TakeProgress() { return has_written_.exchange(false); }
  // Waits for a write in progress, and makes later flushes do nothing. Returns the error of a
  // failed write, if any.
  std::error_code Close() FIRN_EXCLUDES(mutex_);

 private:
  void WriteAsOwner() FIRN_EXCLUDES(mutex_);
  // Refills `frames_`. Returns false, and gives up ownership, if nothing is queued.
  bool TakeFrames() FIRN_EXCLUDES(mutex_);
  std::string_view GatherChunk();
  std::string_view Encrypt(std::string_view plaintext);
  // Returns whether the socket has accepted the whole chunk.
  bool WriteChunk();
  void FinishChunk();

  TransportCore& core_;
  const Connection connection_;
  std::atomic<bool> has_written_ = false;

  Mutex mutex_;  // Taken before the mutex of the queues.
  ConditionVariable thread_left_;
  SendClasses classes_ FIRN_GUARDED_BY(mutex_);
  bool is_owned_ FIRN_GUARDED_BY(mutex_) = false;  // Stays true during a pause.
  bool is_closed_ FIRN_GUARDED_BY(mutex_) = false;
  bool needs_heartbeat_ FIRN_GUARDED_BY(mutex_) = false;
  // Threads in WriteAsOwner. The next owner may enter before the previous one has left.
  int threads_ FIRN_GUARDED_BY(mutex_) = 0;

  // Only the owner uses these. A chunk is the part of `frames_` that goes into one write.
  std::deque<std::string> frames_;
  std::size_t sent_ = 0;         // Bytes of the first frame that earlier chunks carried.
  std::size_t chunk_bytes_ = 0;  // Before encryption.
  std::string_view unsent_;      // The rest of the chunk, in the first frame or in `buffer_`.
  std::string buffer_;
  std::error_code error_;
};

}  // namespace firn
