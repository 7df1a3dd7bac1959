// SPDX-License-Identifier: Apache-2.0
//
// Connects a socket to one of a target's addresses, without blocking. A name is resolved on a
// thread of its own, which is never joined. If an address is slow, the next one is tried in
// parallel (RFC 8305). Not thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "client/http2/poller.h"
#include "client/http2/target.h"
#include "env/owned_thread.h"
#include "env/posix_descriptor.h"

namespace firn::client::http2 {

class Dialer {
 public:
  // The timeout applies to each address.
  Dialer(const Target& target, const Resolver& resolver, const std::shared_ptr<Poller>& poller,
         std::chrono::milliseconds timeout);

  // Returns a nonblocking socket, an invalid one if none has connected yet, or an error if all
  // addresses have failed.
  Result<posix::Descriptor> Advance(Instant now);
  // Reports that the handshake on the last socket failed. Advance continues with the other
  // addresses.
  void Reject(const std::string& why);
  void Watch(Poller& poller) const;

  bool is_resolving() const { return lookup_ != nullptr; }
  bool has_several_addresses() const { return has_several_addresses_; }

 private:
  struct Lookup;
  struct Candidate {
    Address address;
    posix::Descriptor socket;
    Instant started_at;
  };

  Result<void> FinishLookup();
  void ConnectNext(Instant now);
  posix::Descriptor TakeConnected(Instant now);

  const std::string host_;
  const std::chrono::milliseconds timeout_;
  const std::size_t first_address_;
  bool has_several_addresses_ = false;
  std::shared_ptr<Lookup> lookup_;
  OwnedThread lookup_thread_;
  std::deque<Address> untried_;
  std::vector<Candidate> candidates_;  // Oldest first.
  int connect_error_ = 0;
  std::string handshake_error_;  // Says more than connect_error_.
};

}  // namespace firn::client::http2
