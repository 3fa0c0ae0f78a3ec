/* tenure.hpp at a real node, and in the simulator. cmocka's failures leave by longjmp(), so a
 * failed test leaks what it has open. */
#include <tenure/tenure.hpp>

#include <atomic>
#include <csetjmp>
#include <cstdarg>
#include <filesystem>
#include <fstream>
#include <thread>
#include <unistd.h>

extern "C" {
#include <cmocka.h>
}

namespace fs = std::filesystem;
using namespace std::chrono_literals;

namespace
{

constexpr auto patience = 60s;

/* All values, one after the other. */
struct Text : tenure::MemoryMachine {
    std::string text;
    std::atomic<int> throws{0};
    bool merges = false;
    bool refuses_format = false;

    std::string execute(std::string_view value, const tn_execution &) override
    {
        if (value == "later") {
            throw tenure::UnknownValue();
        }
        if (throws > 0) {
            throws--;
            throw std::runtime_error("not yet");
        }
        return text += value;
    }
    std::string save() override
    {
        return throws > 0 ? throw std::runtime_error("a set is no JSON") : text;
    }
    void load(std::string_view state) override
    {
        if (refuses_format) {
            throw std::runtime_error("unknown format");
        }
        text = (merges ? text : "") + std::string(state);
    }
};

/* The length of all values, in the file "length" with the slot. */
struct Length : tenure::FileMachine {
    fs::path path;
    uint64_t length = 0;
    uint64_t slot = 0;
    std::atomic<int> rollbacks{0};
    std::atomic<bool> is_broken{false};

    explicit Length(const std::string &directory) : path(directory + "/length")
    {
        read();
    }
    void read()
    {
        length = slot = 0;
        std::ifstream(path) >> slot >> length;
    }
    std::string execute(std::string_view value, const tn_execution &) override
    {
        return std::to_string(length += value.size());
    }
    void commit(uint64_t last) override
    {
        if (is_broken) {
            throw std::runtime_error("the volume is gone");
        }
        if (rollbacks > 0) {
            rollbacks--;
            read();
            throw tenure::RolledBack();
        }
        std::ofstream(path.string() + ".next") << last << ' ' << length;
        fs::rename(path.string() + ".next", path);
        slot = last;
    }
    uint64_t covered() noexcept override
    {
        return slot;
    }
    std::vector<File> pin_files() override
    {
        if (is_broken) {
            throw std::runtime_error("the volume is gone");
        }
        if (!fs::exists(path)) {
            return {};
        }
        return std::vector<File>{{"length", path}};
    }
    void load_files(const std::string &directory) override
    {
        if (is_broken) {
            throw 7;
        }
        fs::rename(directory + "/length", path);
        read();
    }
};

/* Proposes the length of its text in place of each value. */
struct Numbered : Text, tenure::ValuePreparer {
    tenure::Result<std::string> prepare_value(std::string_view value,
                                              const tn_preparation &) override
    {
        if (value == "refused") {
            return tenure::Error(TN_ERROR_HELD, "the account is frozen");
        }
        return value == "thrown" ? throw std::runtime_error("no such account")
                                 : std::to_string(text.size());
    }
};

struct Digested : Text, tenure::Digester {
    uint64_t digest() override
    {
        return text.empty() ? throw std::runtime_error("no text") : text.size();
    }
};

void assert_error(const tenure::Error &error, int code, const char *words)
{
    assert_int_equal(error.code(), code);
    if (std::string_view(error.message()).find(words) == std::string_view::npos) {
        fail_msg("\"%s\" lacks \"%s\"", error.message(), words);
    }
}

std::string directory;

int make_directory(void **)
{
    directory = fs::temp_directory_path() / "cxx-XXXXXX";
    return mkdtemp(directory.data()) != nullptr ? 0 : -1;
}

int remove_directory(void **)
{
    fs::remove_all(directory);
    return 0;
}

tenure::Result<tenure::Node> open_node(const std::string &data_dir = directory)
{
    tn_node_table table{};
    table.name = "leader";
    table.options.proposer_ns = TN_SECOND / 2;
    tn_node_options options{};
    options.data_dir = data_dir.c_str();
    options.tables = &table;
    options.tables_count = 1;
    return tenure::Node::open(options);
}

void owners_close_in_any_order_and_errors_are_values(void **)
{
    {
        tenure::Group group = *tenure::Group::open(*open_node(), {std::make_shared<Text>()});
        assert_string_equal(tenure::Client(group).propose("a", patience)->bytes.c_str(), "a");
        assert_int_equal(group.checkpoint().code(), TN_OK);
        tenure::Result<tenure::Node> second = open_node();
        assert_false(static_cast<bool>(second));
        assert_int_equal(second.error().code(), TN_ERROR_LOCKED);
        assert_true(std::string(second.error().message()).find(directory) != std::string::npos);
    }
    tenure::Node node = *open_node();
    assert_int_equal(node.members()->count, 1);
    assert_int_equal(tenure::Group::open(node, {nullptr}).error().code(), TN_ERROR_INVALID);
    assert_int_equal(tenure::Lease::open(node, "x", "none").error().code(), TN_ERROR_NOT_FOUND);
    tenure::Lease lease = *tenure::Lease::open(node, "x");
    assert_int_equal(lease.wait(patience).code(), TN_OK);
    assert_true(lease.owned().value_or(0) > 0);
    tenure::Client client(*tenure::Group::open(node, {std::make_shared<Text>()}));
    assert_string_equal(client.propose("b", patience)->bytes.c_str(), "ab");
    node.stop();
    assert_false(lease.owned().has_value());
    assert_int_equal(lease.wait().code(), TN_ERROR_CLOSED);
    assert_int_equal(client.propose("c").error().code(), TN_ERROR_CLOSED);
}

void futures_and_callbacks_get_each_outcome(void **)
{
    auto machine = std::make_shared<Text>();
    tenure::Group group = *tenure::Group::open(*open_node(), {machine});
    auto first = group.propose("a");
    assert_string_equal(first.get()->bytes.c_str(), "a");
    std::promise<std::string> called;
    group.propose("b",
                  [&](tenure::Result<tenure::Reply> reply) { called.set_value(reply->bytes); });
    assert_string_equal(called.get_future().get().c_str(), "ab");
    assert_string_equal(group.read([&] { return machine->text; }).get()->c_str(), "ab");
    assert_true(group.is_leader());
    assert_string_equal(group.leader().c_str(), "default");
    assert_int_equal(group.hand_over().code(), TN_ERROR_NOT_FOUND);
    std::string huge(TN_VALUE_BYTES_MAX + 1, 'x');
    assert_int_equal(group.propose(huge).get().error().code(), TN_ERROR_TOO_LARGE);
}

void leadership_is_reported_and_other_callbacks_keep_their_data(void **)
{
    std::vector<tn_leadership> changes;
    std::promise<void> gained;
    int leader_calls = 0;
    {
        tn_group_options options{};
        options.data = &leader_calls;
        options.on_leader = [](tn_group *, const tn_leader_change *, void *data) {
            ++*static_cast<int *>(data);
        };
        auto record = [&](const tn_leadership &change) {
            changes.push_back(change);
            if (changes.size() == 1) {
                gained.set_value();
                throw std::runtime_error("no scheduler");
            }
        };
        tenure::Group group = *tenure::Group::open(*open_node(), {}, options, record);
        assert_true(gained.get_future().wait_for(patience) == std::future_status::ready);
    }
    assert_true(leader_calls >= 2 && changes.size() % 2 == 0);
    assert_true(changes[0].leads && !changes[1].leads);
    assert_int_equal(changes[0].version, changes[1].version);
}

void a_refusal_can_be_returned_in_place_of_a_callback(void **)
{
    tenure::Group group = *tenure::Group::open(*open_node(), {std::make_shared<Text>()});
    std::promise<int> read, halted;
    auto on_read = [&](const tenure::Error &error) { read.set_value(error.code()); };
    assert_int_equal(group.try_read_then(on_read, patience).code(), TN_OK);
    assert_int_equal(read.get_future().get(), TN_OK);
    auto on_reply = [&](const auto &reply) { halted.set_value(reply.error().code()); };
    assert_int_equal(group.try_propose("later", on_reply).code(), TN_OK);
    assert_int_not_equal(halted.get_future().get(), TN_OK);
    auto calls = std::make_shared<int>(0);
    assert_int_equal(group.try_propose("a", [calls](const auto &) { ++*calls; }).code(),
                     TN_ERROR_VERSION);
    assert_int_equal(group.try_read_then([calls](const auto &) { ++*calls; }).code(),
                     TN_ERROR_VERSION);
    assert_true(*calls == 0 && calls.use_count() == 1);
}

void a_node_is_ready_from_its_replay_until_its_stop(void **)
{
    assert_true(static_cast<bool>(
        tenure::Client(*tenure::Group::open(*open_node(), {std::make_shared<Text>()}))
            .propose("a", patience)));
    auto machine = std::make_shared<Text>();
    machine->throws = 1000000;
    tenure::Node node = *open_node();
    tenure::Group group = *tenure::Group::open(node, {machine});
    assert_int_equal(tenure::Lease::open(node, "x")->wait(patience).code(), TN_OK);
    assert_false(node.is_ready());
    machine->throws = 0;
    for (auto waited = 0ms; !node.is_ready(); waited += 5ms) {
        assert_true(waited < patience);
        std::this_thread::sleep_for(5ms);
    }
    assert_string_equal(machine->text.c_str(), "a");
    tn_node_stop(node.get());
    assert_false(node.is_ready());
}

void no_exception_reaches_the_library(void **)
{
    auto machine = std::make_shared<Text>();
    tenure::Group group = *tenure::Group::open(*open_node(), {machine});
    machine->throws = 2;
    assert_string_equal(group.propose("a").get()->bytes.c_str(), "a");
    machine->throws = 1;
    assert_int_equal(group.checkpoint().code(), TN_ERROR_IO);
    group.propose("b", [](const tenure::Result<tenure::Reply> &) { throw 1; });
    group.read_then([](const tenure::Error &) { throw 2; });
    int thrown = 0;
    try {
        (void)group.read([]() -> int { throw 3; }).get();
    } catch (int number) {
        thrown = number;
    }
    assert_int_equal(thrown, 3);
    assert_string_equal(group.propose("c").get()->bytes.c_str(), "abc");
    assert_false(static_cast<bool>(tenure::Client(group).propose("later", 2s)));
    assert_int_equal(group.status()->halt, TN_HALT_VALUE);
}

void a_machine_with_files_rolls_back_and_restarts(void **)
{
    for (const char *expected : {"3", "6"}) {
        tenure::Node node = *open_node();
        auto machine = std::make_shared<Length>(directory);
        machine->rollbacks = 1;
        tenure::Client client(*tenure::Group::open(node, {machine}));
        assert_string_equal(client.propose("abc", patience)->bytes.c_str(), expected);
        assert_int_equal(machine->rollbacks, 0);
    }
}

void the_longest_timeouts_do_not_expire(void **)
{
    using namespace std::chrono;
    assert_int_equal(tenure::detail::nanoseconds(hours::max()), TN_TIME_NEVER);
    assert_int_equal(tenure::detail::nanoseconds(nanoseconds::max()), TN_TIME_NEVER);
    assert_int_equal(tenure::detail::nanoseconds(hours::min()), 1);
    assert_int_equal(tenure::detail::nanoseconds(1500ms), 1500 * TN_MILLISECOND);
    tenure::Node node = *open_node();
    assert_int_equal(tenure::Lease::open(node, "x")->wait(seconds::max()).code(), TN_OK);
    assert_int_equal(node.found_group(0, "default", minutes::max()).code(), TN_OK);
    tenure::Group group = *tenure::Group::open(node, {std::make_shared<Numbered>()});
    assert_int_equal(group.read([] { return 1; }, hours::max()).get().error().code(), TN_OK);
    assert_int_equal(tenure::Client(group).propose("a", seconds::max()).error().code(), TN_OK);
    assert_int_equal(group.checkpoint(milliseconds::max()).code(), TN_OK);
    assert_int_equal(group.backup(directory + "/backup", seconds::max()).error().code(), TN_OK);
}

void a_result_that_is_too_long_is_an_error(void **)
{
    auto machine = std::make_shared<Text>();
    machine->text.resize(TN_RESULT_BYTES_MAX - 1);
    tenure::Group group = *tenure::Group::open(*open_node(), {machine});
    assert_int_equal(group.propose("a").get()->bytes.size(), TN_RESULT_BYTES_MAX);
    tn_propose_options once{};
    once.client = 77;
    once.sequence = 1;
    for (const auto &reply : {group.propose("b", once).get(), group.propose("b", once).get(),
                              tenure::Client(group).propose("c", patience)}) {
        assert_error(reply.error(), TN_ERROR_TOO_LARGE, "was executed");
        assert_true(reply.error().was_executed());
    }
    tn_propose_options plain{};
    plain.without_machine = 1;
    assert_true(group.propose("d", plain).get()->bytes.empty());
    assert_int_equal(*group.read([&] { return machine->text.size(); }).get(),
                     TN_RESULT_BYTES_MAX + 2);
    std::string huge(TN_VALUE_BYTES_MAX + 1, 'x');
    assert_false(group.propose(huge).get().error().was_executed());
}

void the_proposer_learns_why_execute_fails(void **)
{
    auto machine = std::make_shared<Text>();
    tenure::Group group = *tenure::Group::open(*open_node(), {machine});
    tenure::Client client(group);
    assert_int_equal(client.propose("a", patience).error().code(), TN_OK);
    machine->throws = 1000000;
    tenure::Error error = client.propose("b", 2s).error();
    assert_error(error, TN_ERROR_UNKNOWN, "not yet");
    assert_error(error, TN_ERROR_UNKNOWN, tn_strerror(TN_ERROR_UNKNOWN));
    assert_int_equal(error.cause(), TN_ERROR_STALLED);
    assert_error(tenure::Client(group).propose("unsent", 100ms).error(), TN_ERROR_TIMEOUT,
                 "not yet");
}

void the_proposer_learns_why_commit_fails(void **)
{
    tenure::Node node = *open_node();
    auto machine = std::make_shared<Length>(directory);
    tenure::Client client(*tenure::Group::open(node, {machine}));
    assert_int_equal(client.propose("a", patience).error().code(), TN_OK);
    machine->is_broken = true;
    assert_error(client.propose("b", 2s).error(), TN_ERROR_UNKNOWN, "the volume is gone");
}

void exceptions_of_save_and_load_are_reported(void **)
{
    tenure::Node node = *open_node();
    auto machine = std::make_shared<Text>();
    {
        tenure::Group group = *tenure::Group::open(node, {machine});
        assert_int_equal(tenure::Client(group).propose("a", patience).error().code(), TN_OK);
        machine->throws = 1;
        assert_error(group.checkpoint(patience), TN_ERROR_IO, "a set is no JSON");
        assert_error(group.backup(directory + "/backup", patience).error(), TN_ERROR_IO,
                     "a set is no JSON");
        machine->throws = 0;
        assert_int_equal(group.checkpoint(patience).code(), TN_OK);
    }
    machine->refuses_format = true;
    assert_error(tenure::Group::open(node, {machine}).error(), TN_ERROR_IO, "unknown format");
}

void exceptions_of_pin_files_and_load_files_are_reported(void **)
{
    const std::string backup = directory + "/backup";
    const std::string data_dir = directory + "/new";
    auto machine = std::make_shared<Length>(directory);
    tenure::Group group = *tenure::Group::open(*open_node(directory + "/old"), {machine});
    assert_int_equal(tenure::Client(group).propose("a", patience).error().code(), TN_OK);
    machine->is_broken = true;
    assert_error(group.backup(backup, patience).error(), TN_ERROR_IO, "the volume is gone");
    machine->is_broken = false;
    assert_int_equal(group.backup(backup, patience).error().code(), TN_OK);
    tn_node_options options{};
    options.data_dir = data_dir.c_str();
    assert_int_equal(tenure::restore_backups({backup}, options).code(), TN_OK);
    machine = std::make_shared<Length>(data_dir);
    machine->is_broken = true;
    assert_error(tenure::Group::open(*open_node(data_dir), {machine}).error(), TN_ERROR_IO,
                 "it throws an exception");
}

/* The batch is longer than the window, and its time is over before a slot is free again. */
void a_value_that_has_only_waited_does_not_blame_the_majority(void **)
{
    tn_group_options narrow{};
    narrow.window_slots = 8;
    tenure::Group group = *tenure::Group::open(*open_node(), {std::make_shared<Text>()}, narrow);
    tenure::Client client(group);
    assert_int_equal(client.propose("a", patience).error().code(), TN_OK);
    assert_int_equal(client.propose("late", 0s).error().code(), TN_ERROR_TIMEOUT);
    tn_propose_options options{};
    options.timeout_ns = 1;
    const tn_propose_value values[32] = {};
    std::promise<tn_proposal_result> last;
    void *data[32] = {};
    data[31] = &last;
    tn_propose_callback done = [](void *promise, const tn_proposal_result *result) {
        if (promise != nullptr) {
            static_cast<decltype(last) *>(promise)->set_value(*result);
        }
    };
    assert_int_equal(tn_group_propose_batch(group.get(), values, 32, &options, done, data), TN_OK);
    const tn_proposal_result result = last.get_future().get();
    assert_error({result.error, result.why}, TN_ERROR_NO_QUORUM, "time limit");
    assert_int_equal(result.cause, TN_ERROR_TIMEOUT);
    assert_string_equal(client.propose("b", patience)->bytes.c_str(), "ab");
}

void values_are_prepared_on_the_current_state(void **)
{
    tenure::Group group = *tenure::Group::open(*open_node(), {std::make_shared<Numbered>()});
    tenure::Client client(group);
    assert_error(client.propose("refused", patience).error(), TN_ERROR_HELD, "is frozen");
    assert_error(client.propose("thrown", patience).error(), TN_ERROR_INVALID, "no such account");
    group.propose("a");
    group.propose("b");
    assert_string_equal(client.propose("c", patience)->bytes.c_str(), "012");
    assert_string_equal(client.propose_unprepared("d", patience)->bytes.c_str(), "012d");
}

void a_machine_with_a_digest_can_be_compared(void **)
{
    auto machine = std::make_shared<Digested>();
    tenure::Machine *data = machine.get();
    uint64_t digest = 0;
    assert_int_equal(tenure::detail::digest(data, 0, nullptr, &digest), TN_ERROR_IO);
    machine->text = "abc";
    assert_int_equal(tenure::detail::digest(data, 0, nullptr, &digest), TN_OK);
    assert_int_equal(digest, 3);
    tenure::Node node = *open_node();
    assert_int_equal(tenure::Group::open(node, {machine})->compare().code(), TN_ERROR_NOT_FOUND);
    tn_group_options other{};
    other.id = 1;
    assert_int_equal(tenure::Group::open(node, {std::make_shared<Text>()}, other)->compare().code(),
                     TN_ERROR_INVALID);
}

void a_group_is_founded_dissolved_and_deleted(void **)
{
    tenure::Node node = *open_node();
    assert_error(node.found_group(0, "stranger", patience), TN_ERROR_NOT_FOUND, "stranger");
    assert_int_equal(node.group_obstacle(0).error().code(), TN_ERROR_NOT_FOUND);
    for (int founding = 0; founding < 2; founding++) {
        assert_int_equal(node.found_group(0, "default", patience).code(), TN_OK);
        {
            tenure::Client client(*tenure::Group::open(node, {std::make_shared<Text>()}));
            assert_string_equal(client.propose("a", patience)->bytes.c_str(), "a");
            assert_int_equal(node.group_obstacle(0).error().code(), TN_OK);
            assert_int_equal(node.cancel_group(0).code(), TN_ERROR_CONFLICT);
            assert_int_equal(node.delete_group(0).code(), TN_ERROR_BUSY);
        }
        for (int i = 0; i < 6000 && node.group_members(0)->leader != 0; i++) {
            std::this_thread::sleep_for(10ms); /* a group with a leader is not dissolved */
        }
        assert_int_equal(node.dissolve_group(0, patience).code(), TN_OK);
        assert_int_equal(node.group_members(0)->count, 0);
        assert_int_equal(node.delete_group(0).code(), TN_OK);
    }
}

void refused_changes_of_members_have_reasons(void **)
{
    tenure::Node node = *open_node();
    assert_string_equal(node.member_obstacle("default")->name, "");
    assert_int_equal(node.member_obstacle("stranger").error().code(), TN_ERROR_NOT_FOUND);
    assert_error(node.add_member("b", "no port"), TN_ERROR_INVALID, "address");
    assert_int_equal(node.remove_member("default").code(), TN_ERROR_LAST_VOTER);
    assert_error(node.cancel_member("default"), TN_ERROR_CONFLICT, "default");
}

void a_cluster_begins_with_a_backup_and_with_files(void **)
{
    const std::vector<std::string> paths = {directory + "/0.backup", directory + "/7.backup"};
    tenure::Group old =
        *tenure::Group::open(*open_node(directory + "/old"), {std::make_shared<Text>()});
    uint64_t slot = tenure::Client(old).propose("a", patience)->slot;
    assert_true(*old.backup(paths[0], patience) >= slot);
    assert_error(old.backup(directory + "/missing/backup").error(), TN_ERROR_NOT_FOUND, "missing");
    fs::create_directory(directory + "/files");
    std::ofstream(directory + "/files/length") << "5 41";
    assert_int_equal(tenure::backup_from_files(paths[1], 7, 1, directory + "/files", 5).code(),
                     TN_OK);

    const std::string data_dir = directory + "/new";
    tn_node_options options{};
    options.data_dir = data_dir.c_str();
    assert_int_equal(tenure::restore_backups(paths, options).code(), TN_OK);
    tenure::Node node = *open_node(data_dir);
    tenure::Client text(*tenure::Group::open(node, {std::make_shared<Text>()}));
    assert_string_equal(text.propose("b", patience)->bytes.c_str(), "ab");
    tn_group_options seventh{};
    seventh.id = 7;
    tenure::Client length(
        *tenure::Group::open(node, {std::make_shared<Length>(data_dir)}, seventh));
    assert_string_equal(length.propose("b", patience)->bytes.c_str(), "42");
}

std::string draw(uint64_t random)
{
    return std::string(1 + tn_sim_below(&random, 3), 'x');
}

void the_simulator_judges_both_kinds_of_machines(void **)
{
    tenure::Simulation<Length> files;
    assert_int_equal(tenure::simulate(files).error().code(), TN_ERROR_INVALID);
    files.open = [](const std::string &own) { return std::make_unique<Length>(own); };
    files.draw = draw;
    files.digest = [](Length &machine) { return std::to_string(machine.length); };
    files.options.seeds_count = 10;
    assert_true(tenure::simulate(files)->loads > 0);
    files.invariant = [](Length &) -> std::string { throw std::logic_error("wrong"); };
    assert_int_equal(tenure::simulate(files).error().code(), TN_ERROR_MACHINE);

    tenure::Simulation<Text> merging;
    merging.open = [](const std::string &) {
        auto machine = std::make_unique<Text>();
        machine->merges = true;
        return machine;
    };
    merging.draw = draw;
    merging.digest = [](Text &machine) { return machine.text; };
    std::string report = tenure::simulate(merging).error().message();
    assert_true(report.find("load() must replace") != std::string::npos);
    merging.draw = [](uint64_t) { return std::string(TN_SIM_VALUE_BYTES_MAX, 'x'); };
    report = tenure::simulate(merging).error().message();
    assert_true(report.find("TN_RESULT_BYTES_MAX") != std::string::npos);
}

struct HashedText : Text, tenure::Digester {
    uint64_t salt = 0;
    uint64_t digest() override
    {
        return tn_sim_hash(salt, text.data(), text.size());
    }
};

void the_simulator_checks_the_digest_of_a_digester(void **)
{
    tenure::Simulation<HashedText> test;
    test.open = [](const std::string &) { return std::make_unique<HashedText>(); };
    test.draw = draw;
    test.options.seeds_count = 3;
    assert_true(tenure::simulate(test)->executions > 0);
    test.open = [](const std::string &directory) {
        auto machine = std::make_unique<HashedText>();
        machine->salt = tn_sim_hash(0, directory.data(), directory.size());
        return machine;
    };
    test.digest = [](HashedText &machine) { return machine.text; };
    assert_error(tenure::simulate(test).error(), TN_ERROR_MACHINE, "the machine's digest()");
}

void the_simulator_prepares_values(void **)
{
    tenure::Simulation<Numbered> test;
    test.open = [](const std::string &) { return std::make_unique<Numbered>(); };
    test.draw = draw;
    test.digest = [](Numbered &machine) { return machine.text; };
    test.invariant = [](Numbered &machine) {
        return machine.text.find('x') == std::string::npos ? "" : "a value was not prepared";
    };
    test.options.seeds_count = 3;
    assert_true(tenure::simulate(test)->executions > 0);
    test.skip_preparation = [](std::string_view) { return true; };
    assert_error(tenure::simulate(test).error(), TN_ERROR_MACHINE, "a value was not prepared");
}

} // namespace

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_directory, remove_directory)

int main()
{
    const CMUnitTest tests[] = {
        TEST(owners_close_in_any_order_and_errors_are_values),
        TEST(futures_and_callbacks_get_each_outcome),
        TEST(leadership_is_reported_and_other_callbacks_keep_their_data),
        TEST(a_refusal_can_be_returned_in_place_of_a_callback),
        TEST(a_node_is_ready_from_its_replay_until_its_stop),
        TEST(no_exception_reaches_the_library),
        TEST(a_machine_with_files_rolls_back_and_restarts),
        TEST(the_longest_timeouts_do_not_expire),
        TEST(a_result_that_is_too_long_is_an_error),
        TEST(the_proposer_learns_why_execute_fails),
        TEST(the_proposer_learns_why_commit_fails),
        TEST(exceptions_of_save_and_load_are_reported),
        TEST(exceptions_of_pin_files_and_load_files_are_reported),
        TEST(a_value_that_has_only_waited_does_not_blame_the_majority),
        TEST(values_are_prepared_on_the_current_state),
        TEST(a_machine_with_a_digest_can_be_compared),
        TEST(a_group_is_founded_dissolved_and_deleted),
        TEST(refused_changes_of_members_have_reasons),
        TEST(a_cluster_begins_with_a_backup_and_with_files),
        TEST(the_simulator_judges_both_kinds_of_machines),
        TEST(the_simulator_checks_the_digest_of_a_digester),
        TEST(the_simulator_prepares_values),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
