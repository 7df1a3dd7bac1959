// SPDX-License-Identifier: Apache-2.0
//
// The transfer workload, which the clients of Firn and PostgreSQL share. go/transfers.go is the
// same in Go. runs.py describes the arguments, input and output of a client program.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/random.h"
#include "stats.h"

namespace firn::bench {

// No run is long enough to empty an account, so every transfer writes.
inline constexpr std::int64_t kInitialBalance = 1'000'000'000;

struct Transfer {
  using Balances = std::array<std::int64_t, 2>;

  // Returns the new balances of `accounts`. Throws if the payer lacks the amount.
  Balances Apply(Balances balances) const;

  std::array<std::size_t, 2> accounts;  // In key order.
  std::int64_t amount;                  // Negative if the second account pays the first.
};

// Draws the random transfers of one client, and remembers their effect on each account.
class Teller {
 public:
  Teller(std::size_t accounts, std::uint64_t seed) : changes(accounts), random_(seed) {}

  Transfer DrawTransfer();
  void RecordCommit(const Transfer& transfer);

  // These two count in the current run.
  std::uint64_t commits = 0;
  std::uint64_t attempts = 0;
  std::vector<std::int64_t> changes;  // By account.

 private:
  Random random_;
};

// One connection to a store of accounts. Its methods throw on any error but a conflict.
class BankClient {
 public:
  virtual ~BankClient() = default;

  virtual void CreateAccounts(std::size_t count) = 0;
  // Retries until the transfer commits, and returns the number of attempts.
  virtual std::uint64_t Commit(const Transfer& transfer) = 0;
  // Keeps a transfer of each teller in flight, from one thread, and starts none after `end`.
  virtual void RunInFlight(std::span<Teller> tellers, SteadyClock::time_point end);
  // Returns all balances in key order.
  virtual std::vector<std::int64_t> ReadBalances() = 0;
};

using ConnectToBank = std::function<std::unique_ptr<BankClient>(const std::string& address)>;

// Each client has a thread and a connection. With the last argument --in-flight, all of them share
// one thread and one connection. Returns the program's exit code.
int RunTransfers(const std::vector<std::string>& arguments, const ConnectToBank& connect);

}  // namespace firn::bench
