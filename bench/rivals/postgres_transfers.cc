// SPDX-License-Identifier: Apache-2.0
//
// Transfers through libpq. The address is a connection string. Statements are prepared and
// pipelined, so that an attempt takes two round trips, as it does with Firn and etcd.
#include <libpq-fe.h>

#include "rivals/transfers.h"
#include "system.h"

namespace firn::bench {
namespace {

constexpr std::string_view kSerializationFailure = "40001";
constexpr std::array<std::pair<const char*, const char*>, 5> kStatements = {{
    {"begin", "BEGIN ISOLATION LEVEL SERIALIZABLE"},
    {"read", "SELECT balance FROM accounts WHERE id IN ($1, $2) ORDER BY id"},
    {"write", "UPDATE accounts SET balance = $2 WHERE id = $1"},
    {"commit", "COMMIT"},
    {"rollback", "ROLLBACK"},
}};

using QueryResult = std::unique_ptr<PGresult, decltype(&PQclear)>;

void AppendColumn(const QueryResult& result, std::vector<std::int64_t>& numbers) {
  for (int row = 0; row < PQntuples(result.get()); ++row) {
    numbers.push_back(std::stoll(PQgetvalue(result.get(), row, 0)));
  }
}

class PostgresBankClient final : public BankClient {
 public:
  explicit PostgresBankClient(const std::string& address)
      : connection_(PQconnectdb(address.c_str()), PQfinish) {
    ThrowUnless(PQstatus(connection()) == CONNECTION_OK);
  }

  void CreateAccounts(std::size_t count) override {
    // With free space in each page, an update need not change the index.
    Execute("CREATE TABLE accounts (id int PRIMARY KEY, balance bigint) WITH (fillfactor = 80)");
    Execute("INSERT INTO accounts SELECT generate_series(0, " + std::to_string(count - 1) + "), " +
            std::to_string(kInitialBalance));
    Execute("VACUUM ANALYZE accounts");
  }

  std::uint64_t Commit(const Transfer& transfer) override {
    if (PQpipelineStatus(connection()) == PQ_PIPELINE_OFF) {
      PreparePipeline();
    }
    std::uint64_t attempts = 1;
    while (!TryCommit(transfer)) {
      ++attempts;
    }
    return attempts;
  }

  std::vector<std::int64_t> ReadBalances() override {
    std::vector<std::int64_t> balances;
    AppendColumn(Execute("SELECT balance FROM accounts ORDER BY id"), balances);
    return balances;
  }

 private:
  PGconn* connection() const { return connection_.get(); }

  void ThrowUnless(bool has_succeeded) const {
    if (!has_succeeded) {
      throw std::runtime_error(PQerrorMessage(connection()));
    }
  }

  QueryResult Execute(const std::string& statement) {
    QueryResult result(PQexec(connection(), statement.c_str()), PQclear);
    const ExecStatusType status = PQresultStatus(result.get());
    ThrowUnless(status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK);
    return result;
  }

  void PreparePipeline() {
    for (const auto& [name, text] : kStatements) {
      const QueryResult result(PQprepare(connection(), name, text, 0, nullptr), PQclear);
      ThrowUnless(PQresultStatus(result.get()) == PGRES_COMMAND_OK);
    }
    ThrowUnless(PQenterPipelineMode(connection()) == 1);
  }

  bool TryCommit(const Transfer& transfer) {
    const std::string first = std::to_string(transfer.accounts[0]);
    const std::string second = std::to_string(transfer.accounts[1]);
    if (PQtransactionStatus(connection()) == PQTRANS_INERROR) {
      Enqueue("rollback");
    }
    Enqueue("begin");
    Enqueue("read", {first.c_str(), second.c_str()});
    std::vector<std::int64_t> rows;
    if (!RoundTrip(rows)) {
      return false;
    }
    const Transfer::Balances balances = transfer.Apply({rows.at(0), rows.at(1)});
    Enqueue("write", {first.c_str(), std::to_string(balances[0]).c_str()});
    Enqueue("write", {second.c_str(), std::to_string(balances[1]).c_str()});
    Enqueue("commit");
    return RoundTrip(rows);
  }

  void Enqueue(const char* statement, std::initializer_list<const char*> parameters = {}) {
    ThrowUnless(PQsendQueryPrepared(connection(), statement, static_cast<int>(parameters.size()),
                                    parameters.begin(), nullptr, nullptr, 0) == 1);
  }

  // Runs the queued statements and appends their rows. Returns false after a conflict.
  bool RoundTrip(std::vector<std::int64_t>& rows) {
    ThrowUnless(PQpipelineSync(connection()) == 1);
    bool has_conflict = false;
    while (true) {
      const QueryResult result(PQgetResult(connection()), PQclear);
      const ExecStatusType status = PQresultStatus(result.get());
      if (status == PGRES_PIPELINE_SYNC) {
        return !has_conflict;
      }
      if (status == PGRES_FATAL_ERROR) {
        const char* state = PQresultErrorField(result.get(), PG_DIAG_SQLSTATE);
        ThrowUnless(state != nullptr && state == kSerializationFailure);
        has_conflict = true;
      }
      AppendColumn(result, rows);
      ThrowUnless(PQgetResult(connection()) == nullptr);  // Ends this statement's results.
    }
  }

  std::unique_ptr<PGconn, decltype(&PQfinish)> connection_;
};

int RunPostgresTransfers(const Strings& arguments) {
  return RunTransfers(arguments, [](const std::string& address) {
    return std::make_unique<PostgresBankClient>(address);
  });
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  return firn::bench::RunMain("firn-bench-transfers-postgres", firn::bench::RunPostgresTransfers,
                              argc, argv);
}
