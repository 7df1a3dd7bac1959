// SPDX-License-Identifier: Apache-2.0
//
// Which connections a server keeps when there are too many: at a limit, the one that has waited
// longest for its client makes room. Where all are being answered, a few spare ones remain for
// monitors. It knows no sockets, and belongs to one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>

#include "server/http/http_limits.h"

namespace firn::server {

class ConnectionQuota {
 public:
  using Id = std::uint64_t;

  // `limits` outlives the quota.
  explicit ConnectionQuota(const HttpLimits& limits) : limits_(limits) {}

  struct Admission {
    bool is_admitted = false;
    bool is_spare = false;  // For monitors alone.
    std::optional<Id> evicted{};
  };
  // A new connection, which waits for its client. One that is evicted is not counted any more.
  Admission Admit(Id id, const std::string& address);
  // For as long as the client waits for the server, the connection is not evicted.
  void BeginAnswer(Id id);
  void EndAnswer(Id id);
  void Remove(Id id);

 private:
  using Turn = std::uint64_t;  // Grows with each connection that begins to wait.
  struct Network {
    std::size_t connections = 0;
    std::set<Turn> waiting;
  };
  struct Member {
    std::string network;
    bool is_spare = false;
    std::optional<Turn> waits_since{};
  };

  std::optional<Id> LongestWaiting(const Network* network) const;
  void Wait(Id id, Member& member);

  const HttpLimits& limits_;
  std::unordered_map<Id, Member> members_;
  std::unordered_map<std::string, Network> networks_;
  std::map<Turn, Id> waiting_;
  std::size_t spares_ = 0;
  Turn next_turn_ = 0;
};

}  // namespace firn::server
