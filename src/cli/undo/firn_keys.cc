// SPDX-License-Identifier: Apache-2.0
//
// firn.v1 has one condition for each request, so the requests of a batch run side by side.
#include <latch>
#include <optional>
#include <utility>

#include "cli/undo/live_keys.h"

namespace firn::cli {
namespace {

class FirnKeys final : public LiveKeys {
 public:
  explicit FirnKeys(const ClientContext& context) : context_(context) {}

  client::Reply<Done> Compare(Keys keys) override {
    const auto build = [](const UndoKey& key) {
      v1::GetRequest request;
      request.set_key(key.key);
      return request;
    };
    return CallForEach(keys, build, [](UndoKey& key, const v1::GetResponse& response) {
      if (response.found()) {
        NoteLiveValue(key, response.revision(), response.value());
      }
    });
  }

  client::Reply<Done> Write(Keys keys) override {
    const auto build = [](const UndoKey& key) {
      v1::CompareAndSetRequest request;
      request.set_key(key.key);
      key.live_revision == 0 ? request.set_absent(true) : request.set_revision(key.live_revision);
      request.set_new_value(key.value);
      return request;
    };
    return CallForEach(keys, build, [](UndoKey& key, const v1::CompareAndSetResponse& response) {
      if (!response.applied()) {
        key.fate = UndoKey::Fate::kChanged;
      }
    });
  }

 private:
  template <typename Build, typename Take>
  client::Reply<Done> CallForEach(Keys keys, const Build& build, const Take& take) const {
    std::vector<std::optional<client::Failure>> failures(keys.size());
    const auto pending = std::make_shared<std::latch>(std::ssize(keys));
    for (std::size_t i = 0; i < keys.size(); ++i) {
      context_.client->Start(build(*keys[i]), context_.options, [&, i, pending](auto reply) {
        if (reply) {
          take(*keys[i], *reply);
        } else {
          failures[i] = std::move(reply).error();
        }
        pending->count_down();
      });
    }
    pending->wait();
    for (std::optional<client::Failure>& failure : failures) {
      if (failure) {
        return *std::move(failure);
      }
    }
    return Done{};
  }

  const ClientContext& context_;
};

}  // namespace

std::unique_ptr<LiveKeys> NewFirnKeys(const ClientContext& context) {
  return std::make_unique<FirnKeys>(context);
}

}  // namespace firn::cli
