// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/bucket_store.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "archive/s3/answers.h"
#include "archive/s3/bucket_client.h"
#include "archive/s3/upload.h"
#include "archive/stores/archive_marks.h"
#include "archive/stores/objects.h"
#include "base/check.h"
#include "base/fork.h"
#include "env/thread_scheduler.h"

namespace firn::s3 {
namespace {

// Where the next page of a listing begins. A token overrides the key.
struct ListCursor {
  // libcurl 8.14 to 8.18 signs a plus sign wrongly, and AWS's tokens are base64. A page's last key
  // names the same place.
  void Advance(const ListPage& page) {
    token = page.next_token;
    const std::string last = page.objects.empty() ? "" : page.objects.back().name;
    if (token.contains('+') && last > start_after && !last.contains('+')) {
      token.clear();
      start_after = last;
    }
  }

  std::string start_after{};
  std::string token{};
};

class BucketStore final : public ObjectStore {
 public:
  BucketStore(Settings settings, std::shared_ptr<Scheduler> scheduler)
      : url_(settings.url), client_(std::move(settings), std::move(scheduler)) {}

  Result<void> CheckCredentialSource() { return client_->CheckCredentialSource(); }

  Result<void> Put(std::string_view name, const ObjectContent& content,
                   Overwrite overwrite) override {
    FIRN_TRY_ASSIGN(const std::string key, KeyOf(name));
    std::optional<Error> unreadable;
    const auto read = [&](std::uint64_t offset, std::span<char> out) -> Result<void> {
      if (Result<void> result = content.read(offset, out); !result) {
        unreadable = std::move(result).error();
        return Error{ErrorCode::kInvalidArgument};  // Not retried.
      }
      return {};
    };
    const Result<void> put = Upload(*client_, key, {content.bytes, read}, overwrite);
    if (put) {
      return {};
    }
    return unreadable ? *unreadable : NotMissing(Named("put", name, put.error()));
  }

  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override {
    constexpr std::uint64_t kBeyondAnyObject = std::uint64_t{1} << 50;
    FIRN_TRY_ASSIGN(const std::string key, KeyOf(name));
    offset = std::min(offset, kBeyondAnyObject);
    // HTTP has no empty range.
    const std::uint64_t asked = std::clamp<std::uint64_t>(length, 1, kBeyondAnyObject);
    BucketRequest request{.key = key, .returns_object = true};
    if (offset > 0 || asked < kBeyondAnyObject) {
      request.headers["range"] =
          "bytes=" + std::to_string(offset) + "-" +
          (asked < kBeyondAnyObject ? std::to_string(offset + asked - 1) : "");
    }
    std::optional<std::string> bytes;
    bool is_folder = false;  // SeaweedFS returns one as an empty object with an empty ETag.
    request.accept = [&](HttpResponse& response) {
      is_folder = response.body.empty() && ValueOf(response.headers, "etag") == R"("")";
      bytes = TakeRange(response, offset, asked);
      return bytes.has_value();
    };
    if (const Result<void> sent = client_->Send(request); !sent) {
      return Named("get", name, sent.error());
    }
    if (is_folder) {
      return Named("get", name, {ErrorCode::kNotFound, "a folder, not an object"});
    }
    return length == 0 ? std::string() : *std::move(bytes);
  }

  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override {
    FIRN_TRY(CheckProcess());
    std::vector<ObjectInfo> found;
    if (!IsObjectName(std::string(prefix) + "x")) {  // No name starts like this.
      return found;
    }
    ListCursor cursor{.start_after =
                          after.empty() || after < prefix ? "" : url_.prefix + std::string(after)};
    for (bool is_first = true; found.size() < limit; is_first = false) {
      // Later pages are full ones, so that many skipped keys do not cost a request each.
      Result<ListPage> page = ReadPage(prefix, is_first ? limit : SIZE_MAX, cursor);
      if (!page) {
        return NotMissing(Named("list", prefix, page.error()));
      }
      cursor.Advance(*page);
      for (ObjectInfo& object : page->objects) {
        const bool is_inside = object.name.starts_with(url_.prefix);
        object.name.erase(0, url_.prefix.size());
        if (is_inside && IsObjectName(object.name) && object.name.starts_with(prefix) &&
            object.name > after) {
          found.push_back(std::move(object));
        }
      }
      if (page->next_token.empty()) {
        break;
      }
    }
    std::ranges::sort(found, {}, &ObjectInfo::name);
    found.resize(std::min(found.size(), limit));
    return found;
  }

  Result<void> Delete(std::string_view name) override {
    FIRN_TRY_ASSIGN(const std::string key, KeyOf(name));
    const Result<void> sent = client_->Send({.method = "DELETE", .key = key});
    if (!sent && sent.error().code != ErrorCode::kNotFound) {
      return Named("delete", name, sent.error());
    }
    return {};
  }

  std::string Url() const override { return url_.Describe(); }
  std::optional<std::chrono::milliseconds> ServerTime() const override {
    return client_->ServerTime();
  }

 private:
  // A child would share its parent's connections.
  Result<void> CheckProcess() const {
    if (client_.is_inherited()) {
      return Error{ErrorCode::kClosed, Url() + " was opened before a fork: open it again"};
    }
    return {};
  }

  Result<std::string> KeyOf(std::string_view name) const {
    FIRN_TRY(CheckProcess());
    FIRN_TRY(CheckObjectName(*this, name));
    return url_.prefix + std::string(name);
  }

  Error Named(std::string_view verb, std::string_view name, const Error& cause) const {
    const std::string& endpoint = client_->settings().options.endpoint;
    return {cause.code, std::string(verb) + " " + Url() + "/" + std::string(name) +
                            (endpoint.empty() ? "" : " at " + endpoint) + ": " + cause.context};
  }

  // S3 may answer NoSuchKey to a conditional put that races with a delete.
  static Error NotMissing(Error error) {
    error.code = error.code == ErrorCode::kNotFound ? ErrorCode::kIo : error.code;
    return error;
  }

  Result<ListPage> ReadPage(std::string_view prefix, std::size_t wanted, const ListCursor& cursor) {
    const std::string& token = cursor.token;
    constexpr std::size_t kPageKeysMax = 1000;
    BucketRequest request{.query = {{"encoding-type", "url"},  // XML cannot hold every key.
                                    {"list-type", "2"},
                                    {"max-keys", std::to_string(std::min(wanted, kPageKeysMax))},
                                    {"prefix", url_.prefix + std::string(prefix)}}};
    if (!token.empty()) {
      request.query["continuation-token"] = token;
    } else if (!cursor.start_after.empty()) {
      request.query["start-after"] = cursor.start_after;
    }
    std::optional<ListPage> page;
    request.accept = [&](HttpResponse& response) {
      page = ParseListPage(response.body, MarksOfflineObjects(prefix));
      return page && (token.empty() || page->next_token != token);
    };
    FIRN_TRY(client_->Send(request));
    return *std::move(page);
  }

  const BucketUrl url_;
  ForkSafe<BucketClient> client_;
};

Result<std::shared_ptr<ObjectStore>> OpenResolved(const BucketUrl& url, Result<Settings> settings,
                                                  std::shared_ptr<Scheduler> scheduler) {
  const auto named = [&](const Error& cause) {
    return Error{ErrorCode::kInvalidArgument, url.Describe() + ": " + cause.context};
  };
  if (!settings) {
    return named(settings.error());
  }
  auto store = std::make_shared<BucketStore>(*std::move(settings), std::move(scheduler));
  if (const Result<void> checked = store->CheckCredentialSource(); !checked) {
    return named(checked.error());
  }
  return {std::move(store)};
}

}  // namespace

Result<std::shared_ptr<ObjectStore>> OpenBucketStore(const BucketUrl& url, const S3Options& options,
                                                     Environment environment,
                                                     std::shared_ptr<Scheduler> scheduler) {
  return OpenResolved(url, ResolveSettings(url, options, std::move(environment)),
                      std::move(scheduler));
}

Result<std::shared_ptr<ObjectStore>> OpenStoppableStore(std::string_view url,
                                                        const S3Options& options,
                                                        std::function<bool()> is_stopping) {
  FIRN_TRY_ASSIGN(const StoreUrl parsed, ParseStoreUrl(url));
  if (const auto* directory = std::get_if<std::string>(&parsed)) {
    return OpenDirectoryStore(*directory);
  }
  const auto& bucket = std::get<BucketUrl>(parsed);
  Result<Settings> settings = ResolveSettings(bucket, options, ProcessEnvironment());
  if (settings) {
    settings->http.is_stopping = std::move(is_stopping);
  }
  return OpenResolved(bucket, std::move(settings), MakeThreadScheduler(1));
}

}  // namespace firn::s3

namespace firn {

Result<std::shared_ptr<ObjectStore>> OpenObjectStore(std::string_view url,
                                                     const S3Options& options) {
  return s3::OpenStoppableStore(url, options, [] { return false; });
}

}  // namespace firn
