// SPDX-License-Identifier: Apache-2.0

#include "net/accepted_socket.h"

#include <sys/socket.h>

#include <utility>

#include "net/socket_address.h"

namespace firn::server {

AcceptedSocket::AcceptedSocket(posix::Descriptor descriptor)
    : descriptor_(std::move(descriptor)), address_(AddressOfPeer(descriptor_.get())) {}

AcceptedSocket::~AcceptedSocket() {
  if (table_ != nullptr) {
    MutexLock lock(table_->mutex_);
    table_->Remove(*this);
  }
  if (pool_ != nullptr) {
    pool_->Release();
  }
}

bool ConnectionTable::Admit(AcceptedSocket& socket) {
  const std::string client = NetworkOf(socket.address());
  MutexLock lock(mutex_);
  if (!HasRoomFor(client)) {
    EvictSilent();
    if (!HasRoomFor(client)) {
      return false;
    }
  }
  if (!AcquireDescriptor(socket)) {
    return false;
  }
  socket.table_ = shared_from_this();
  socket.admitted_at_ = clock_.Now();
  sockets_.insert(&socket);
  ++count_by_client_[client];
  return true;
}

bool ConnectionTable::HasRoomFor(const std::string& client) const {
  const std::size_t per_client =
      limits_.per_client != 0 ? limits_.per_client : limits_.total - limits_.total / 10;
  const auto found = count_by_client_.find(client);
  return sockets_.size() < limits_.total &&
         (found == count_by_client_.end() || found->second < per_client);
}

// An evicted connection frees its descriptor only later, in time for the client's next attempt.
bool ConnectionTable::AcquireDescriptor(AcceptedSocket& socket) {
  if (descriptors_.common == nullptr) {
    return true;
  }
  for (const auto* pool : {&descriptors_.own, &descriptors_.common}) {
    if ((*pool)->TryAcquire()) {
      socket.pool_ = *pool;
      return true;
    }
  }
  EvictSilent();
  if (descriptors_.spare != nullptr && descriptors_.spare->TryAcquire()) {
    socket.pool_ = descriptors_.spare;
    socket.is_spare_ = true;
  }
  return socket.is_spare_;
}

// The owner of an evicted socket sees it hang up and closes it.
void ConnectionTable::EvictSilent() {
  // In a flood every connection finds the table full; a search for each would cost too much.
  constexpr std::chrono::milliseconds kEvictionInterval{500};
  const std::chrono::nanoseconds now = clock_.Now();
  if (now < next_eviction_) {
    return;
  }
  next_eviction_ = now + kEvictionInterval;
  for (auto next = sockets_.begin(); next != sockets_.end();) {
    AcceptedSocket& socket = **next++;
    if (!socket.has_request_ && now - socket.admitted_at_ >= limits_.first_request_timeout) {
      ::shutdown(socket.descriptor(), SHUT_RDWR);
      Remove(socket);
    }
  }
}

void ConnectionTable::Remove(AcceptedSocket& socket) {
  if (sockets_.erase(&socket) > 0) {
    if (const auto found = count_by_client_.find(NetworkOf(socket.address()));
        --found->second == 0) {
      count_by_client_.erase(found);
    }
  }
}

}  // namespace firn::server
