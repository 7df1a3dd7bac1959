// SPDX-License-Identifier: Apache-2.0
//
// Transfers through Database::Transact. The address is the URL of a cluster.
#include "firn/database.h"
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
      const Transfer::Balances balances =
          transfer.Apply({std::stoll(values->at(0).value()), std::stoll(values->at(1).value())});
      transaction.Put(first, std::to_string(balances[0]));
      transaction.Put(second, std::to_string(balances[1]));
      return {};
    }));
    return attempts;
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
    Result<Database> database = Database::Open(url);
    ThrowIfFailed(database);
    return std::make_unique<FirnBankClient>(*std::move(database));
  });
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  return firn::bench::RunMain("firn-bench-transfers", firn::bench::RunFirnTransfers, argc, argv);
}
