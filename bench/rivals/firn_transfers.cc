// SPDX-License-Identifier: Apache-2.0
//
// Transfers through Database::Transact or AsyncDatabase::Transact. The address is a cluster's URL.
#include "firn/async.h"
#include "keys.h"
#include "rivals/client_program.h"
#include "rivals/transfers.h"
#include "system.h"

namespace firn::bench {
namespace {

constexpr std::size_t kAccountsPerBatch = 100;

std::string AccountKey(std::size_t account) {
  std::string key(8, '0');
  WriteDigits(account, key.data(), key.data() + key.size());
  return key;
}

using Values = std::vector<std::optional<std::string>>;

void WriteBalances(auto& transaction, const Transfer& transfer, const Values& values) {
  const Transfer::Balances balances =
      transfer.Apply({std::stoll(values.at(0).value()), std::stoll(values.at(1).value())});
  for (std::size_t i = 0; i < balances.size(); ++i) {
    transaction.Put(AccountKey(transfer.accounts[i]), std::to_string(balances[i]));
  }
}

// The callback of each transfer starts the next.
void StartTransfers(const AsyncDatabase& bank, Teller& teller, SteadyClock::time_point end) {
  if (SteadyClock::now() >= end) {
    return;
  }
  const Transfer transfer = teller.DrawTransfer();
  const auto body = [&teller, transfer](const AsyncTransaction& transaction) {
    ++teller.attempts;
    transaction.MultiGet({AccountKey(transfer.accounts[0]), AccountKey(transfer.accounts[1])},
                         [transaction, transfer](const Result<Values>& values) {
                           if (!values) {
                             return transaction.Fail(values.error());
                           }
                           WriteBalances(transaction, transfer, *values);
                           transaction.Commit();
                         });
  };
  bank.Transact(body, [&bank, &teller, transfer, end](const Result<void>& committed) {
    ThrowIfFailed(committed);
    teller.RecordCommit(transfer);
    StartTransfers(bank, teller, end);
  });
}

class FirnBankClient final : public BankClient {
 public:
  explicit FirnBankClient(Database database) : database_(std::move(database)) {}

  void CreateAccounts(std::size_t count) override {
    for (std::size_t first = 0; first < count; first += kAccountsPerBatch) {
      WriteBatch batch;
      for (std::size_t i = first; i < std::min(first + kAccountsPerBatch, count); ++i) {
        batch.Put(AccountKey(i), std::to_string(kInitialBalance));
      }
      ThrowIfFailed(database_.Write(batch));
    }
  }

  std::uint64_t Commit(const Transfer& transfer) override {
    const std::string first = AccountKey(transfer.accounts[0]);
    const std::string second = AccountKey(transfer.accounts[1]);
    std::uint64_t attempts = 0;
    ThrowIfFailed(database_.Transact([&](Transaction& transaction) -> Result<void> {
      ++attempts;
      const auto values = transaction.MultiGet(std::array<std::string_view, 2>{first, second});
      if (!values) {
        return values.error();
      }
      WriteBalances(transaction, transfer, *values);
      return {};
    }));
    return attempts;
  }

  void RunInFlight(std::span<Teller> tellers, SteadyClock::time_point end) override {
    CallbackQueue queue = ValueOrThrow(CallbackQueue::New());
    const AsyncDatabase bank(queue, database_);
    for (Teller& teller : tellers) {
      StartTransfers(bank, teller, end);
    }
    queue.Run();
  }

  std::vector<std::int64_t> ReadBalances() override {
    std::vector<std::int64_t> balances;
    ScanRange rows = database_.Scan();
    for (const auto& [key, value] : rows) {
      balances.push_back(std::stoll(std::string(value)));
    }
    ThrowIfFailed(rows.status());
    return balances;
  }

 private:
  Database database_;
};

int RunFirnTransfers(const Strings& arguments) {
  return RunTransfers(arguments, [](const std::string& url) {
    return std::make_unique<FirnBankClient>(ValueOrThrow(Database::Open(url)));
  });
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  return firn::bench::RunMain("firn-bench-transfers", firn::bench::RunFirnTransfers, argc, argv);
}
