// SPDX-License-Identifier: Apache-2.0
#include "rivals/transfers.h"

#include <algorithm>
#include <future>
#include <iostream>
#include <numeric>

#include "rivals/client_program.h"
#include "system.h"

namespace firn::bench {
namespace {

constexpr std::uint64_t kAmountMax = 100;

using BankClients = std::vector<std::unique_ptr<BankClient>>;

void RunOnThreads(const BankClients& clients, std::span<Teller> tellers,
                  SteadyClock::time_point end) {
  std::vector<std::future<void>> threads(clients.size());
  for (std::size_t i = 0; i < threads.size(); ++i) {
    threads[i] = std::async(std::launch::async, [&client = *clients[i], &teller = tellers[i], end] {
      while (SteadyClock::now() < end) {
        const Transfer transfer = teller.DrawTransfer();
        teller.attempts += client.Commit(transfer);
        teller.RecordCommit(transfer);
      }
    });
  }
  std::ranges::for_each(threads, [](auto& thread) { thread.get(); });
}

void PrintReport(std::span<Teller> tellers, SteadyClock::time_point start) {
  RunReport report;
  report.seconds = SecondsSince(start);
  for (Teller& teller : tellers) {
    report.retries += std::exchange(teller.attempts, 0) - teller.commits;
    report.operations.push_back(std::exchange(teller.commits, 0));
  }
  report.Print();
}

void VerifyBalances(const std::vector<std::int64_t>& balances, std::span<const Teller> tellers) {
  std::vector<std::int64_t> expected(tellers.front().changes.size(), kInitialBalance);
  const std::int64_t surplus =
      std::reduce(balances.begin(), balances.end()) - std::reduce(expected.begin(), expected.end());
  Require(surplus == 0, "the total of all balances is off by " + std::to_string(surplus));
  for (const Teller& teller : tellers) {
    std::ranges::transform(expected, teller.changes, expected.begin(), std::plus());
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

Transfer Teller::DrawTransfer() {
  const std::size_t accounts = changes.size();
  const std::size_t payer = random_.Below(accounts);
  const std::size_t payee = (payer + 1 + random_.Below(accounts - 1)) % accounts;
  const auto amount = static_cast<std::int64_t>(1 + random_.Below(kAmountMax));
  return payer < payee ? Transfer{{payer, payee}, amount} : Transfer{{payee, payer}, -amount};
}

void Teller::RecordCommit(const Transfer& transfer) {
  ++commits;
  changes[transfer.accounts[0]] -= transfer.amount;
  changes[transfer.accounts[1]] += transfer.amount;
}

void BankClient::RunInFlight(std::span<Teller>, SteadyClock::time_point) {
  throw UsageError("a connection to this system carries one transaction at a time");
}

int RunTransfers(const std::vector<std::string>& arguments, const ConnectToBank& connect) {
  const bool is_in_flight = arguments.size() == 4 && arguments[3] == "--in-flight";
  Require<UsageError>(arguments.size() == 3 || is_in_flight,
                      "expected the arguments ADDRESS ACCOUNTS CLIENTS [--in-flight]");
  const std::string& address = arguments[0];
  const std::size_t accounts = std::stoul(arguments[1]);
  const std::size_t clients = std::stoul(arguments[2]);
  Require<UsageError>(accounts >= 2 && clients >= 1, "transfers need two accounts and a client");

  connect(address)->CreateAccounts(accounts);
  std::vector<Teller> tellers;
  tellers.reserve(clients);
  for (std::size_t i = 0; i < clients; ++i) {
    tellers.emplace_back(accounts, i);
  }
  BankClients connections(is_in_flight ? 1 : clients);
  std::ranges::generate(connections, [&] { return connect(address); });
  for (double seconds = 0; std::cin >> seconds;) {
    const auto start = SteadyClock::now();
    const auto end = start + std::chrono::ceil<SteadyClock::duration>(Seconds(seconds));
    is_in_flight ? connections.front()->RunInFlight(tellers, end)
                 : RunOnThreads(connections, tellers, end);
    PrintReport(tellers, start);
  }
  VerifyBalances(connect(address)->ReadBalances(), tellers);
  return 0;
}

}  // namespace firn::bench
