// SPDX-License-Identifier: Apache-2.0
//
// The transfer workload, which the clients of Firn and PostgreSQL share. etcd/main.go is the same
// in Go. runs.py describes the arguments, input and output of a client program.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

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

// One connection to a store of accounts. Its methods throw on any error but a conflict.
class BankClient {
 public:
  virtual ~BankClient() = default;

  virtual void CreateAccounts(std::size_t count) = 0;
  // Retries until the transfer commits, and returns the number of attempts.
  virtual std::uint64_t Commit(const Transfer& transfer) = 0;
  // Returns all balances in key order.
  virtual std::vector<std::int64_t> ReadBalances() = 0;
};

using ConnectToBank = std::function<std::unique_ptr<BankClient>(const std::string& address)>;

// Returns the program's exit code.
int RunTransfers(const std::vector<std::string>& arguments, const ConnectToBank& connect);

}  // namespace firn::bench
