// SPDX-License-Identifier: Apache-2.0
#include "peer/frame_writer.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdint>
#include <utility>

#include "peer/frame.h"
#include "peer/transport_core.h"

namespace firn {

namespace {

// Frames are dequeued and written in pieces of this size, so that neither frames of a higher class
// nor the writing thread's other work wait long.
constexpr std::size_t kChunkBytesMax = std::size_t{256} << 10;
// Bounds the time that a thread spends on small frames that other threads keep queuing.
constexpr int kWritesMax = 8;

}  // namespace

FrameWriter::FrameWriter(TransportCore& core, Connection connection)
    : core_(core), connection_(std::move(connection)) {
  if (connection_.tls != nullptr) {
    // Encrypting into memory lets many records share one write, which cannot raise SIGPIPE.
    SSL_set0_wbio(connection_.tls, BIO_new(BIO_s_mem()));
    SSL_clear_mode(connection_.tls, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_RELEASE_BUFFERS);
  }
}

void FrameWriter::SetClasses(SendClasses classes) {
  const MutexLock lock(mutex_);
  classes_ = classes;
}

void FrameWriter::Flush() {
  {
    const MutexLock lock(mutex_);
    if (is_closed_ || std::exchange(is_owned_, true)) {
      return;
    }
    ++threads_;
  }
  WriteAsOwner();
}

void FrameWriter::Resume() {
  {
    const MutexLock lock(mutex_);
    ++threads_;
  }
  WriteAsOwner();
}

void FrameWriter::SendHeartbeat() {
  {
    const MutexLock lock(mutex_);
    needs_heartbeat_ = true;
  }
  Flush();
}

std::error_code FrameWriter::Close() {
  const MutexLock lock(mutex_);
  is_closed_ = true;
  while (threads_ > 0) {
    thread_left_.Wait(mutex_);
  }
  return error_;
}

void FrameWriter::WriteAsOwner() {
  std::size_t bytes = 0;
  for (int writes = 0; !frames_.empty() || TakeFrames(); ++writes) {
    if (bytes >= kChunkBytesMax || writes == kWritesMax || !WriteChunk()) {
      connection_.paused(error_);
      break;
    }
    bytes += chunk_bytes_;
    FinishChunk();
  }
  const MutexLock lock(mutex_);
  --threads_;
  thread_left_.NotifyAll();
}

// Finding the queue empty and giving up ownership are one step, so no frame is left behind by a
// Flush that saw an owner.
bool FrameWriter::TakeFrames() {
  const MutexLock lock(mutex_);
  core_.queues.Take(connection_.peer, classes_, kChunkBytesMax, frames_);
  if (std::exchange(needs_heartbeat_, false) && frames_.empty()) {
    frames_.push_back(EncodeHeartbeat());
  }
  is_owned_ = !frames_.empty();
  return is_owned_;
}

std::string_view FrameWriter::GatherChunk() {
  const std::string_view first = std::string_view(frames_.front()).substr(sent_, kChunkBytesMax);
  if (frames_.size() == 1) {
    return first;
  }
  buffer_ = first;
  for (std::size_t i = 1; i < frames_.size(); ++i) {
    buffer_.append(frames_[i], 0, kChunkBytesMax - buffer_.size());
  }
  return buffer_;
}

// `plaintext` may be in `buffer_`. Returns nothing after a failure.
std::string_view FrameWriter::Encrypt(std::string_view plaintext) {
  if (SSL_write(connection_.tls, plaintext.data(), static_cast<int>(plaintext.size())) <= 0) {
    ERR_clear_error();
    return {};
  }
  BIO* const records = SSL_get_wbio(connection_.tls);
  buffer_.resize(BIO_ctrl_pending(records));
  BIO_read(records, buffer_.data(), static_cast<int>(buffer_.size()));
  return buffer_;
}

bool FrameWriter::WriteChunk() {
  if (unsent_.empty()) {
    const std::string_view chunk = GatherChunk();
    chunk_bytes_ = chunk.size();
    unsent_ = connection_.tls != nullptr ? Encrypt(chunk) : chunk;
    if (unsent_.empty()) {
      error_ = std::make_error_code(std::errc::protocol_error);
      return false;
    }
  }
  const ssize_t written =
      ::send(connection_.socket, unsent_.data(), unsent_.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  if (written > 0) {
    has_written_.store(true, std::memory_order_relaxed);
    unsent_.remove_prefix(static_cast<std::size_t>(written));
  } else if (errno != EAGAIN && errno != EINTR) {
    error_ = {errno, std::generic_category()};
  }
  return unsent_.empty();
}

void FrameWriter::FinishChunk() {
  std::uint64_t messages = 0;
  sent_ += chunk_bytes_;
  while (!frames_.empty() && sent_ >= frames_.front().size()) {
    sent_ -= frames_.front().size();
    messages += IsHeartbeat(frames_.front()) ? 0 : 1;
    frames_.pop_front();
  }
  core_.stats.Update([&](PeerTransportStatistics& all) {
    all.bytes_sent += chunk_bytes_;
    all.by_peer[connection_.peer].bytes_sent += chunk_bytes_;
    all.frames_sent += messages;
  });
}

}  // namespace firn
