// SPDX-License-Identifier: Apache-2.0
#include "server/connections/connection_table.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

namespace firn::server {
namespace {

// In a flood each connection finds no room; looking again for each would cost more than they do.
constexpr std::chrono::nanoseconds kLookInterval = std::chrono::milliseconds(10);
constexpr std::chrono::nanoseconds kEndSilentInterval = std::chrono::milliseconds(500);
constexpr std::size_t kPartForOthers = 10;
constexpr std::size_t kNetworkBytes = 8;

sockaddr_storage SocketAddressOfPeer(int descriptor) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  static_cast<void>(::getpeername(descriptor, reinterpret_cast<sockaddr*>(&address), &size));
  return address;
}

template <typename Address>
Address As(const sockaddr_storage& address) {
  Address specific{};
  std::memcpy(&specific, &address, sizeof specific);
  return specific;
}

// The bytes that tell one client from another; nothing for a socket of another family.
std::string ClientOf(int descriptor) {
  const sockaddr_storage address = SocketAddressOfPeer(descriptor);
  if (address.ss_family == AF_INET) {
    const in_addr host = As<sockaddr_in>(address).sin_addr;
    return {reinterpret_cast<const char*>(&host), sizeof host};
  }
  if (address.ss_family != AF_INET6) {
    return {};
  }
  const in6_addr host = As<sockaddr_in6>(address).sin6_addr;
  const char* const bytes = reinterpret_cast<const char*>(&host);
  constexpr std::size_t kMappedFrom = 12;
  return IN6_IS_ADDR_V4MAPPED(&host) ? std::string(bytes + kMappedFrom, sizeof(in_addr))
                                     : std::string(bytes, kNetworkBytes);
}

// A peer as gRPC writes it; nothing for a socket of another family.
std::string PeerOf(int descriptor) {
  const sockaddr_storage address = SocketAddressOfPeer(descriptor);
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (address.ss_family == AF_INET) {
    const auto four = As<sockaddr_in>(address);
    ::inet_ntop(AF_INET, &four.sin_addr, text.data(), text.size());
    return "ipv4:" + std::string(text.data()) + ":" + std::to_string(ntohs(four.sin_port));
  }
  if (address.ss_family != AF_INET6) {
    return {};
  }
  const auto six = As<sockaddr_in6>(address);
  const std::string port = ":" + std::to_string(ntohs(six.sin6_port));
  if (IN6_IS_ADDR_V4MAPPED(&six.sin6_addr)) {
    ::inet_ntop(AF_INET, &six.sin6_addr.s6_addr[12], text.data(), text.size());
    return "ipv4:" + std::string(text.data()) + port;
  }
  ::inet_ntop(AF_INET6, &six.sin6_addr, text.data(), text.size());
  return "ipv6:%5B" + std::string(text.data()) + "%5D" + port;
}

// Whether the descriptor still is the socket that had this inode.
bool IsStill(int descriptor, ino_t inode) {
  struct stat status;
  return ::fstat(descriptor, &status) == 0 && S_ISSOCK(status.st_mode) && status.st_ino == inode;
}

void SetCork(int descriptor, int is_on) {
  static_cast<void>(::setsockopt(descriptor, IPPROTO_TCP, TCP_CORK, &is_on, sizeof is_on));
}

}  // namespace

ConnectionTable::ConnectionTable(const Clock& clock, Setup setup)
    : clock_(clock),
      setup_(std::move(setup)),
      open_per_client_max_(setup_.open_per_client_max != 0
                               ? setup_.open_per_client_max
                               : setup_.open_max - setup_.open_max / kPartForOthers) {}

bool ConnectionTable::HasRoomFor(int descriptor) {
  const std::string client = ClientOf(descriptor);
  if (HasPlaceFor(client)) {
    return true;
  }
  if (clock_.Now() - looked_ < kLookInterval) {
    return false;
  }
  CountOpen();
  if (!HasPlaceFor(client)) {
    EndSilent();
  }
  return HasPlaceFor(client);
}

bool ConnectionTable::HasPlaceFor(const std::string& client) const {
  const auto found = open_of_client_.find(client);
  return open_.size() < setup_.open_max &&
         (found == open_of_client_.end() || found->second < open_per_client_max_);
}

std::size_t ConnectionTable::CountOpen() {
  looked_ = clock_.Now();
  std::erase_if(open_, [](const auto& each) { return !IsStill(each.first, each.second.inode); });
  open_of_client_.clear();
  for (const auto& [descriptor, open] : open_) {
    ++open_of_client_[open.client];
  }
  return open_.size();
}

// What is shut down here gRPC closes soon, and the next look forgets; until then it counts for
// nobody. Between the look at the inode and the shutdown, gRPC could close the connection and
// another take its number: that one would be ended for no reason, and its client connects again.
void ConnectionTable::EndSilent() {
  const std::chrono::nanoseconds now = clock_.Now();
  if (!setup_.silent_peers || now - ended_silent_ < kEndSilentInterval) {
    return;
  }
  ended_silent_ = now;
  const std::unordered_set<std::string> silent = setup_.silent_peers();
  MutexLock lock(mutex_);
  std::erase_if(open_, [&](const auto& each) FIRN_REQUIRES(mutex_) {
    const auto& [descriptor, open] = each;
    const auto peer = peers_.find(descriptor);
    if (now - open.since < setup_.first_request_max || peer == peers_.end() ||
        !silent.contains(peer->second) || !IsStill(descriptor, open.inode)) {
      return false;
    }
    static_cast<void>(::shutdown(descriptor, SHUT_RDWR));
    Forget(open.client);
    return true;
  });
}

void ConnectionTable::Forget(const std::string& client) {
  if (const auto found = open_of_client_.find(client); --found->second == 0) {
    open_of_client_.erase(found);
  }
}

void ConnectionTable::Add(int descriptor) {
  struct stat status;
  if (::fstat(descriptor, &status) == 0) {
    const auto [added, is_new] = open_.try_emplace(descriptor);
    Open& open = added->second;
    if (!is_new) {
      Forget(open.client);
    }
    open = {.inode = status.st_ino, .client = ClientOf(descriptor), .since = clock_.Now()};
    ++open_of_client_[open.client];
  }
  NotePeer(descriptor);
}

void ConnectionTable::NotePeer(int descriptor) {
  std::string peer = PeerOf(descriptor);
  MutexLock lock(mutex_);
  std::string& former = peers_[descriptor];
  if (const auto found = descriptors_.find(former);
      found != descriptors_.end() && found->second == descriptor) {
    descriptors_.erase(found);
  }
  former = peer;
  descriptors_[std::move(peer)] = descriptor;
}

std::optional<int> ConnectionTable::Find(const std::string& peer) const {
  MutexLock lock(mutex_);
  const auto found = descriptors_.find(peer);
  return found == descriptors_.end() ? std::nullopt : std::optional(found->second);
}

void ConnectionTable::Cork(int descriptor) { SetCork(descriptor, 1); }
void ConnectionTable::Uncork(int descriptor) { SetCork(descriptor, 0); }

}  // namespace firn::server
