// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/phrase_chooser.h"

#include <algorithm>
#include <limits>
#include <map>
#include <ranges>
#include <utility>

#include "base/check.h"
#include "db/compaction/phrase_probe.h"
#include "db/compaction/settling.h"
#include "db/tree/engine_setup.h"
#include "db/tree/memory_budget.h"
#include "db/tree/tree.h"
#include "db/version/damage.h"
#include "db/version/local_read_scope.h"
#include "sstable/phrase_trainer.h"

namespace firn {
namespace {

constexpr std::size_t kBudgetPerPhraseByte = 8;
constexpr std::size_t kMemoryPerPhrase = 24;  // A high estimate of the mean.
constexpr std::uint32_t kPhrasesMin = 512;

constexpr std::size_t kTrialSampleBytes = std::size_t{768} << 10;
constexpr std::size_t kFullSampleBytes = std::size_t{5} << 20;
constexpr std::size_t kTrainingRunBytes = std::size_t{4} << 10;
constexpr std::size_t kTrainingBytesPerSampled = 4;  // With the sample itself.
// A rarer phrase costs its files more than it saves.
constexpr std::uint32_t kPhraseUsesMin = 3;

// Pages must be this much of the size without them, or less. A full table is a tenth to a fifth
// better than a trial, so it is trained if the trial comes near that.
constexpr double kShareOfBaselineMax = 7.0 / 8;
constexpr double kTrialShareOfBaselineMax = 0.95;
// An existing table is kept unless it takes this much more than the trial.
constexpr double kReuseTolerance = 1.03;
// Nor is it replaced by a table that saves less than a tenth.
constexpr double kShareOfExistingMax = 0.9;
constexpr std::size_t kNearCandidatesMax = 3;
constexpr std::size_t kCandidatesMax = 12;

// A file for each phrase table of the version: first those that overlap the range, then the newest.
struct PhraseOwner {
  bool is_near;
  std::shared_ptr<const TableFile> file;

  auto rank() const { return std::pair(is_near, file->meta().name.number); }
};

std::vector<PhraseOwner> PhraseOwnersIn(const Version& version, const SampledRange& range) {
  std::map<std::uint64_t, PhraseOwner> by_id;
  for (int level = 0; level <= version.deepest_level(); ++level) {
    for (const auto& table : version.tables(level)) {
      const TableMeta& meta = table->meta();
      if (meta.properties.dense.phrases_id != 0) {
        const PhraseOwner owner{.is_near = meta.largest_key() >= range.lower &&
                                           (!range.upper || meta.smallest_key() < *range.upper),
                                .file = table};
        PhraseOwner& best =
            by_id.try_emplace(meta.properties.dense.phrases_id, owner).first->second;
        best = owner.rank() > best.rank() ? owner : best;
      }
    }
  }
  std::vector<PhraseOwner> owners;
  owners.reserve(by_id.size());
  for (auto& [id, owner] : by_id) {
    owners.push_back(std::move(owner));
  }
  std::ranges::sort(owners, std::greater{}, &PhraseOwner::rank);
  return owners;
}

// Null if the file fails to open.
std::shared_ptr<const PhraseTable> PhrasesOf(const TableFile& file) {
  const std::shared_ptr<const Table> table =
      IsDamaged(file) ? nullptr : file.Open().value_or(nullptr);
  return table != nullptr ? table->phrases() : nullptr;
}

}  // namespace

class PhraseChooser::Choice {
 public:
  Choice(PhraseChooser& chooser, const Request& request)
      : chooser_(chooser),
        request_(request),
        is_forced_(chooser.setup_.environment.always_dense),
        probe_(request.sampler, chooser.setup_.options, *chooser.setup_.codecs),
        owners_(PhraseOwnersIn(*chooser.tree_.version(), request.range)) {}

  Result<DenseChoice> Make() {
    const std::uint64_t bytes_min = DenseBytesMin(chooser_.setup_.environment);
    DenseChoice choice{.has_zstd_blocks = probe_.zstd_bytes() >= bytes_min,
                       .has_sample = probe_.has_entries()};
    const bool packs =
        probe_.dense_bytes() >= bytes_min && probe_.TryPacking(*chooser_.memory_.packing());
    if (!probe_.has_entries()) {  // The inputs are in the archive, and keep their phrases.
      choice.phrases = HasNearOwner() ? PhrasesOf(*owners_[0].file) : nullptr;
    } else if (probe_.dense_bytes() > 0 && ((is_forced_ && !packs) || !probe_.is_hopeless())) {
      if (probe_.dense_bytes() >= bytes_min) {
        FIRN_TRY(FindBest());
      } else if (HasNearOwner()) {  // Too little to train on, but it may be dense already.
        FIRN_TRY(TryExisting(kShareOfBaselineMax * probe_.contested_bytes()));
      }
      // Inputs of several kinds may each have gained more with a table of their own.
      const bool pays =
          best_bytes_ <=
          (request_.has_dense_input && !packs ? 1 : kShareOfBaselineMax) * probe_.contested_bytes();
      choice.phrases = pays || is_forced_ ? best_ : nullptr;
    }
    if (choice.phrases != nullptr || is_forced_) {
      // The probe may have missed an index beside the documents. Looking for one costs nothing.
      choice.may_pack = packs || !probe_.has_small_records();
    } else {
      choice.may_pack = packs && probe_.packed_share() <= kShareOfBaselineMax;
    }
    return choice;
  }

 private:
  bool HasNearOwner() const { return !owners_.empty() && owners_[0].is_near; }

  Result<void> FindBest() {
    const std::uint32_t codes_max = CodesMax();
    std::shared_ptr<const PhraseTable> trial;
    double trial_bytes = 0;
    if (codes_max >= kFirstPhraseCode + kPhrasesMin) {
      FIRN_TRY_ASSIGN(trial, Train(SampleBytes(kTrialSampleBytes), codes_max));
      trial_bytes = probe_.BytesWith(trial);
    }
    FIRN_TRY(TryExisting(kReuseTolerance * trial_bytes));
    if (trial == nullptr || best_bytes_ <= kReuseTolerance * trial_bytes) {
      return {};
    }
    const std::shared_ptr<const PhraseTable> existing = best_;
    const double existing_bytes = best_bytes_;
    Consider(trial, trial_bytes);
    if (trial_bytes <= kTrialShareOfBaselineMax * probe_.contested_bytes()) {
      FIRN_TRY(TrainInFull(codes_max));
    }
    if (best_bytes_ > kShareOfExistingMax * existing_bytes &&
        existing_bytes <= kShareOfBaselineMax * probe_.contested_bytes()) {
      best_ = existing;
      best_bytes_ = existing_bytes;
    } else {
      chooser_.trained_.push_back(best_);
    }
    return {};
  }

  // With as large a sample as the memory allows.
  Result<void> TrainInFull(std::uint32_t codes_max) {
    for (std::size_t bytes = SampleBytes(kFullSampleBytes);
         bytes > 3 * SampleBytes(kTrialSampleBytes) / 2; bytes /= 2) {
      if (request_.try_borrow(kTrainingBytesPerSampled * bytes)) {
        chooser_.memory_.SizeCache();
        const auto full = Train(bytes, codes_max);
        chooser_.memory_.TakeBack(kTrainingBytesPerSampled * bytes);
        FIRN_TRY(full);
        Consider(*full, probe_.BytesWith(*full));
        break;
      }
    }
    return {};
  }

  // Compares a few near tables with each other, and goes on only until one is good enough.
  Result<void> TryExisting(double enough_bytes) {
    std::size_t tried = 0;
    const auto is_done = [&](bool is_near) {
      return tried >= kCandidatesMax ||
             (best_bytes_ <= enough_bytes && (!is_near || tried >= kNearCandidatesMax));
    };
    const auto attempt = [&](const std::shared_ptr<const PhraseTable>& phrases) {
      if (phrases != nullptr) {
        ++tried;
        Consider(phrases, probe_.BytesWith(phrases));
      }
      return request_.pause();
    };
    for (const auto& trained :
         chooser_.trained_ | std::views::reverse | std::views::take(kNearCandidatesMax)) {
      FIRN_TRY(is_done(false) ? Result<void>() : attempt(trained.lock()));
    }
    const LocalReadScope local;
    for (std::size_t i = 0; i < owners_.size() && !is_done(owners_[i].is_near); ++i) {
      FIRN_TRY(attempt(PhrasesOf(*owners_[i].file)));
    }
    return {};
  }

  void Consider(std::shared_ptr<const PhraseTable> phrases, double bytes) {
    if (bytes < best_bytes_) {
      best_ = std::move(phrases);
      best_bytes_ = bytes;
    }
  }

  // A new table may take half of the memory that the others leave.
  std::uint32_t CodesMax() const {
    std::map<std::uint64_t, std::uint64_t> sizes;
    for (const PhraseOwner& owner : owners_) {
      const DenseProperties& dense = owner.file->meta().properties.dense;
      sizes[dense.phrases_id] = dense.phrases_memory_bytes;
    }
    for (const auto& trained : chooser_.trained_) {
      if (const std::shared_ptr<const PhraseTable> phrases = trained.lock()) {
        sizes[phrases->id()] = phrases->memory_bytes();
      }
    }
    std::uint64_t left = chooser_.memory_.budget() / kBudgetPerPhraseByte;
    for (const auto& [id, bytes] : sizes) {
      left -= std::min(left, bytes);
    }
    const std::uint64_t codes = kFirstPhraseCode + left / 2 / kMemoryPerPhrase;
    return static_cast<std::uint32_t>(std::clamp<std::uint64_t>(
        codes, is_forced_ ? kFirstPhraseCode + kPhrasesMin : 0, kPhraseCodesMax));
  }

  // A larger share of the data would make the probe flatter the table.
  std::size_t SampleBytes(std::size_t wanted) const {
    constexpr std::size_t kBudgetPerSampled = 24;
    constexpr std::size_t kDataPerSampled = 4;
    return std::min<std::uint64_t>({wanted, chooser_.memory_.budget() / kBudgetPerSampled,
                                    probe_.dense_bytes() / kDataPerSampled});
  }

  // Each pass covers the whole range, and large values fill the sample in fewer passes.
  Result<std::shared_ptr<const PhraseTable>> Train(std::size_t sample_bytes,
                                                   std::uint32_t codes_max) {
    constexpr std::size_t kPassesMax = 4;
    const EngineSetup& setup = chooser_.setup_;
    TrainingText text;
    const auto take = [&](const Entry& entry, std::uint64_t /*bytes*/) {
      if (text.bytes() < sample_bytes + sample_bytes / 4 &&
          setup.codecs->CodecFor(entry.key, setup.options.compression) == Compression::kDense) {
        text.Add(entry.value);
      }
    };
    const std::size_t runs = sample_bytes / kTrainingRunBytes / kPassesMax + 1;
    for (std::size_t pass = 0; pass < kPassesMax && text.bytes() <= sample_bytes * 7 / 8; ++pass) {
      FIRN_TRY(request_.pause());
      request_.sampler.Draw(runs, kTrainingRunBytes, {take});
    }
    return TrainPhrases(
        text, {.codes_max = codes_max, .uses_min = kPhraseUsesMin, .pause = request_.pause});
  }

  PhraseChooser& chooser_;
  const Request& request_;
  const bool is_forced_;
  PhraseProbe probe_;
  const std::vector<PhraseOwner> owners_;
  std::shared_ptr<const PhraseTable> best_;
  double best_bytes_ = std::numeric_limits<double>::infinity();
};

Result<DenseChoice> PhraseChooser::Choose(const Request& request) {
  {
    MutexLock lock(mutex_);
    setup_.scheduler().Wait(mutex_, free_,
                            [this]() FIRN_REQUIRES(mutex_) { return !is_choosing_; });
    is_choosing_ = true;
  }
  std::erase_if(trained_, [](const auto& phrases) { return phrases.expired(); });
  Result<DenseChoice> choice = Choice(*this, request).Make();
  MutexLock lock(mutex_);
  is_choosing_ = false;
  free_.NotifyAll();
  return choice;
}

}  // namespace firn
