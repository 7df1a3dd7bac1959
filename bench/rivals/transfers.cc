// SPDX-License-Identifier: Apache-2.0
#include "rivals/transfers.h"

#include <algorithm>
#include <future>
#include <iostream>
#include <numeric>

#include "base/random.h"
#include "rivals/client_program.h"
#include "stats.h"
#include "system.h"

namespace firn::bench {
namespace {

constexpr std::uint64_t kAmountMax = 100;

struct TransferCounts {
  std::uint64_t commits = 0;
  std::uint64_t attempts = 0;
};

// Makes random transfers on one connection, and remembers their effect on each account.
class TransferLoop {
 public:
  TransferLoop(std::unique_ptr<BankClient> client, std::size_t accounts, std::uint64_t seed)
      : client_(std::move(client)), random_(seed), changes_(accounts) {}

  TransferCounts Run(SteadyClock::time_point start, double seconds) {
    TransferCounts counts;
    for (; SecondsSince(start) < seconds; ++counts.commits) {
      const Transfer transfer = DrawTransfer();
      counts.attempts += client_->Commit(transfer);
      changes_[transfer.accounts[0]] -= transfer.amount;
      changes_[transfer.accounts[1]] += transfer.amount;
    }
    return counts;
  }

  const std::vector<std::int64_t>& changes() const { return changes_; }

 private:
  Transfer DrawTransfer() {
    const std::size_t accounts = changes_.size();
    const std::size_t payer = random_.Below(accounts);
    const std::size_t payee = (payer + 1 + random_.Below(accounts - 1)) % accounts;
    const auto amount = static_cast<std::int64_t>(1 + random_.Below(kAmountMax));
    return payer < payee ? Transfer{{payer, payee}, amount} : Transfer{{payee, payer}, -amount};
  }

  std::unique_ptr<BankClient> client_;
  Random random_;
  std::vector<std::int64_t> changes_;
};

void RunAndReport(std::vector<TransferLoop>& loops, double seconds) {
  const auto start = SteadyClock::now();
  std::vector<std::future<TransferCounts>> threads;
  threads.reserve(loops.size());
  for (TransferLoop& loop : loops) {
    threads.push_back(std::async(std::launch::async, &TransferLoop::Run, &loop, start, seconds));
  }
  RunReport report;
  for (auto& thread : threads) {
    const TransferCounts counts = thread.get();
    report.operations.push_back(counts.commits);
    report.retries += counts.attempts - counts.commits;
  }
  report.seconds = SecondsSince(start);
  report.Print();
}

void VerifyBalances(const std::vector<std::int64_t>& balances,
                    const std::vector<TransferLoop>& loops) {
  std::vector<std::int64_t> expected(loops.front().changes().size(), kInitialBalance);
  const std::int64_t surplus =
      std::reduce(balances.begin(), balances.end()) - std::reduce(expected.begin(), expected.end());
  Require(surplus == 0, "the total of all balances is off by " + std::to_string(surplus));
  for (const TransferLoop& loop : loops) {
    std::ranges::transform(expected, loop.changes(), expected.begin(), std::plus());
  }
  Require(balances == expected, "the balances do not match the acknowledged transfers");
}

}  // namespace

Transfer::Balances Transfer::Apply(Balances balances) const {
  balances[0] -= amount;
  balances[1] += amount;
  if (std::ranges::min(balances) < 0) {
    throw std::runtime_error("a transfer would overdraw an account");
  }
  return balances;
}

int RunTransfers(const std::vector<std::string>& arguments, const ConnectToBank& connect) {
  Require<UsageError>(arguments.size() == 3, "expected the arguments ADDRESS ACCOUNTS CLIENTS");
  const std::string& address = arguments[0];
  const std::size_t accounts = std::stoul(arguments[1]);
  const std::size_t clients = std::stoul(arguments[2]);
  Require<UsageError>(accounts >= 2 && clients >= 1, "transfers need two accounts and a client");

  connect(address)->CreateAccounts(accounts);
  std::vector<TransferLoop> loops;
  loops.reserve(clients);
  for (std::size_t i = 0; i < clients; ++i) {
    loops.emplace_back(connect(address), accounts, i);
  }
  for (double seconds = 0; std::cin >> seconds;) {
    RunAndReport(loops, seconds);
  }
  VerifyBalances(connect(address)->ReadBalances(), loops);
  return 0;
}

}  // namespace firn::bench
