using System.Net;
using System.Security.Cryptography;
using System.Text;
using KvStore.Core.Primitives;
using KvStore.Daemon.Api;
using KvStore.Daemon.Api.Routes;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Data.Input.Formats;
using KvStore.Daemon.Ctl.Diagnose.Load;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Notation;
using KvStore.Daemon.Peers;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Fuzzing.Targets;

/// <summary>What people and scripts write: the configuration, the words of a command line, values with units; and the head of an HTTP request.</summary>
internal static class DaemonTargets
{
    private const string ConfigText =
        "[node]\nname = n1\nzone = z1\ndata_dir = /tmp/x\n[network]\nlisten = 127.0.0.1:7400\nhttp = 127.0.0.1:7401\ninsecure = false\n[storage]\nmemtable = "
            + "64MiB\n[replication]\nheartbeat = 100ms\n";

    private const string ClusterText = "[cluster]\nmembers = host1, 10.0.0.2:7500 fd00::3\nsecret_file = /tmp/secret\npartitions = 16\n";

    private static readonly string[] CommandLines =
    [
        "put k v --strong --ttl 5s", "get --json k --quorum", "scan --prefix a --limit 10", "delete k --if-version 1.2",
        "cluster init --size 5 --partitions 64",
        "bench --mix get=95,put=5 --duration 1s --value-size 4KiB", "explain k", "version", "schema put", "completion bash", "put --key-base64 YQ== @file",
    ];

    private static readonly string[] BatchLines =
    [
        "{\"op\":\"put\",\"key\":\"k\",\"value\":{\"base64\":\"YQ==\"},\"ttl\":\"5s\",\"if_absent\":true}\n\n{\"op\":\"delete\",\"key\":{\"utf8\":\"k\"}}\n",
        """{"op":"put","key":"k","value":"v","lease":"0123456789abcdef"}""",
        """{"op":"expire","key":"k","ttl":"1s"} {"op":"persist","key":"k"}""",
        """{"op":"put","key":"k","value":"v","keep_ttl":true}""",
        "{\"op\":\"delete\",\"key\":\"k\",\"if_version\":\"7.8\"}\r\n", "{\"op\":\"put\",\"key\":\"\\u00e9\",\"value\":\"\",\"if_version\":\"1.2@3.4.n5\"}",
        "[{\"op\":\"check\",\"key\":\"k\",\"if_present\":true},{\"op\":\"add\",\"key\":\"k\",\"value\":-12,\"print_old\":true}]",
    ];

    private static readonly string[] RecordTexts =
    [
        "{\"schema\":\"kvd.record/1\",\"ok\":true,\"key\":{\"base64\":\"/w==\"},\"value\":{\"utf8\":\"v\"},\"expires_at\":\"2026-12-24T18:00:00.123Z\"}",
        "{\"key\":\"k\",\"value\":\"\",\"expires_at\":null}",
        "[\n{\"key\":\"a\",\"flags\":1,\"value\":\"YQ==\"},\n{\"key\":\"b\",\"flags\":0,\"value\":\"\"}\n]",
        "{\"header\":{\"revision\":3},\"kvs\":[{\"key\":\"YQ==\",\"mod_revision\":2,\"value\":\"YQ==\",\"lease\":0}],\"more\":true,\"count\":2}",
    ];

    public static IEnumerable<IDecoderTarget> All =>
    [
        Text("config-file", ["KvdConfig.Load", "ConfigReader.Read", "StaticCluster.Read", "ListenAddress.TryParse"], [ConfigText, ClusterText], LoadConfig,
            typeof(ConfigException)) with { StatedBytes = 1 << 20, BytesPerByte = 2000 },
        Text("config-environment", ["EnvironmentFile.Read", "ConfigReader.ReadVariable"], ["KVD_NODE__NAME=n2\n# comment", "KVD_STORAGE__MEMTABLE='1GiB'",
            "KVD_NETWORK__LISTEN=[::1]:7400"], LoadVariables, typeof(ConfigException)) with { StatedBytes = 1 << 20, BytesPerByte = 2000 },
        Text("secret-file", ["SecretFile.Read"], [$"{Convert.ToHexString(SHA256.HashData([]))}\n", Convert.ToBase64String(SHA256.HashData([]))], ReadSecret,
            typeof(ConfigException)) with { StatedBytes = 1 << 20 },
        Text("duration", ["DurationText.TryParse", "ScaledNumber.TryParse"], ["250ms", "5s", "2m", "1h"], t => DurationText.TryParse(t, out var ms)
            ? DurationText.Format(ms)
            : null),
        Text("moment", ["MomentText.TryParse"], ["2031-03-04T18:00:00.5+01:00", "2031-03-04"], t => MomentText.TryParse(t, out var ms) ? $"{ms}" : null),
        Text("restore-time", ["RestoreTime.Parse"],
            ["2031-03-04T18:00:00.5+01:00", "2031-03-04 18:00 UTC", "18:00", "1h 9min ago", "@17", "Dec 8 3:31 PM"],
            t => RestoreTime.Text(RestoreTime.Parse(t, DateTimeOffset.UnixEpoch.AddYears(60), TimeZoneInfo.Utc)), typeof(UsageException)),
        Text("size", ["SizeText.TryParse"], ["64MiB", "1GiB", "17B", "12"], t => SizeText.TryParse(t, out var bytes) ? SizeText.Format(bytes) : null),
        Text("host-port", ["HostPort.TryParse"], ["127.0.0.1:7400", "[::1]:80", "host:65535"], t => HostPort.TryParse(t, out var value) ? $"{value}" : null),
        Text("connection-string", ["ConnectionString.Parse", "KeyPin.TryParse", "KeyPin.TryRead"], [$"kvd://shop:c07d1be2@a,b:7400/{new string('A', 43)}"],
            t => ConnectionString.Parse(t).Reveal(), typeof(FormatException)),
        Text("token-file", ["TokenFile"], [$"# shop\nKVCTL_ENDPOINTS='kvd://shop:c07d1be2@a,b:7400/{new string('A', 43)}'\n"],
            t => TokenFile.Parse(Encoding.UTF8.GetBytes(t)).Reveal(), typeof(FormatException)) with { BytesPerByte = 400 },
        Text("invitation", ["Invitation.TryParse"], ["kvd-join:a:7400/0102030405060708090a0b0c0d0e0f10111213141516"], t => Invitation.TryParse(t, out var value)
            ? $"{value}"
            : null),
        new DecoderTarget
        {
            Name = "peer-old-wal",
            Covers = [nameof(OldWalBatch)],
            Valid = random => new OldWalBatch(new NodeId(3), (ulong)random.NextInt64(), [1, 2, 3]).Encode(),
            Read = bytes =>
            {
                _ = OldWalBatch.DecodeReply(bytes.Span);
                return Decoded.Of(OldWalBatch.Decode(bytes.Span).Encode());
            },
            Refuses = [typeof(WireException)],
            RoundTrips = true,
        },
        Text("nearest-name", ["NearestName.Of"], ["node.nam", "storage.memtabel"], t => NearestName.Of(t).Key) with { BytesPerByte = 4000 },
        Text("ctl-endpoints", ["EndpointText.Parse", "ConnectionSource.Parse"], ["a:1,b:2", "[::1]:7400"], t => EndpointText.Parse(t, out _) is { } list
            ? string.Join(',', list)
            : null) with { BytesPerByte = 4000 },
        Text("ctl-mix", ["OperationMix.TryParse"], ["get=95,put=5", "put=1"], t => OperationMix.TryParse(t, out var mix)
            ? $"{mix}"
            : null) with { BytesPerByte = 200 },
        Text("ctl-cursor", ["ScanDocument.TryParseCursor"], ["AAEC_w", "YWJj"], t => ScanDocument.TryParseCursor(t, out var cursor)
            ? Convert.ToHexString(cursor.Span)
            : null),
        Text("revision", ["WireRevision.TryParse", "WireRevision.TryParseVersion", "WireRevision.Parse"], ["1.2@3.4.n5", "7.8"], ReadRevision,
            typeof(FormatException)),
        Text("ctl-request-id", ["IdempotencyId.TryParse", "RequestIds.TryParse", "WriteModeOptions.TryParseId"],
            ["1795360600000:order-7", "1795360600000::"],
            t => WriteModeOptions.TryParseId(t, out var id) ? $"{id}" : null),
        Text("ctl-command-line", ["CommandTree.Parse", "RawArguments.MarkLiterals", "RawArguments.Printable"], CommandLines,
            ParseCommand) with { StatedBytes = 4 << 20, BytesPerByte = 20_000 },
        Text("ctl-batch", ["BatchOperations.ReadAsync", "Amounts.Parse", "Conditions.TryParse", "LeaseIds.Parse"], BatchLines, ReadBatch,
            typeof(UsageException)) with { StatedBytes = 1 << 20, BytesPerByte = 2000 },
        Text("ctl-import", ["ImportRecords.PutOf", "JsonRecordReader.NextAsync"], RecordTexts, ReadRecord,
            typeof(FormatException)) with { StatedBytes = 1 << 20, BytesPerByte = 2000 },
        Text("ctl-env", ["EnvironmentSyntax.Parse", "EnvironmentSettings"],
            ["# a\nexport A='1\n2'\nB=\"\\$x\"\r\nC=a\\ b\\\nc=${A}${D:-x}"], ReadVariables,
            typeof(FormatException)) with { StatedBytes = 1 << 20, BytesPerByte = 2000 },
        SettingsOf(ImportFormat.Json, "JsonSettings", "{\"a\": 1.10, // b\n\"c\": {\"d\": [null, \"\\u00e9\"]},}"),
        SettingsOf(
            ImportFormat.Yaml, "YamlSettings",
            "---\na: &a {b: !!str 1, c: [~]}\nd:\n  <<: *a\n  e: |\n    'f'\n"),
        SettingsOf(ImportFormat.Csv, "CsvSettings", "title\n\nid;key;value\r\n1;a;\"b\"\"\n\"\n"),
        Text("ctl-value", ["ValueSource.Key", "ValueSource.Text"], ["YWJj", "YQ=="], t => Convert.ToHexString(ValueSource.Key(t, base64: true)),
            typeof(UsageException)) with { BytesPerByte = 100 },
        new DecoderTarget
        {
            Name = "ctl-arguments",
            Covers = ["RawArguments.Decode", "RawArguments.ToBytes", "RawArguments.Restore"],
            Valid = random => Encoding.UTF8.GetBytes(CommandLines[random.Next(CommandLines.Length)] + "\0é😀\udc80x\0"),
            Read = ReadArguments,
            BytesPerByte = 200,
        },
        new DecoderTarget
        {
            Name = "http-head",
            Covers = ["RequestHead.TryAllowMissingLength"],
            Valid = random => Encoding.ASCII.GetBytes(random.Next(2) == 0
                ? "GET /readyz?x=1 HTTP/1.1\r\nHost: x\r\n\r\n"
                : "POST /v1/add/n HTTP/1.0\r\nHost: x\r\nConnection: close\r\n\r\n"),
            Read = ReadHead,
        },
        Text(
            "http-query", ["RequestTarget.ParseQuery", "RequestTarget.Decode"], ["prefix=a%2Fb+c&limit=10", "keys_only&start=%ff%00"],
            text => string.Join('&', RequestTarget.ParseQuery(text).Select(parameter => $"{parameter.Name}={Convert.ToHexString(parameter.Value)}")),
            typeof(KvException)),
        Text(
            "http-keys", ["GetManyRoute.KeyOf", "JsonFields.NextBytes"],
            ["""{"key":"k\u00e9"}""", """[{"key":{"base64":"YQ=="}}]""", """{"key":{"utf8":"k"}}"""], ReadKey,
            typeof(FormatException)) with { StatedBytes = 1 << 20, BytesPerByte = 2000 },
        Text(
            "http-authorization", ["ApiAccess.ParseSecret"], ["Bearer 00112233445566778899aabbccddeeff", "Basic c2hvcDowMGZm", "Bearer kvd://a:00@b/c"],
            text => Convert.ToHexString(ApiAccess.ParseSecret(text))),
    ];

    private static DecoderTarget Text(string name, string[] covers, string[] valid, Func<string, string?> read, params Type[] refuses) => new()
    {
        Name = name,
        Covers = covers,
        Valid = random => Encoding.UTF8.GetBytes(valid[random.Next(valid.Length)]),
        Read = bytes => read(Encoding.UTF8.GetString(bytes.Span)) is { } meaning ? Decoded.Of(Encoding.Unicode.GetBytes(meaning)) : Decoded.Refused,
        Refuses = refuses,
        BytesPerByte = 64,
    };

    private static DecoderTarget SettingsOf(ImportFormat format, string reader, string sample) => Text(
        $"ctl-{ImportRecords.NameOf(format)}", [reader, "SettingsFile"], [sample], text => ReadSettings(text, format),
        typeof(FormatException)) with
    { StatedBytes = 4 << 20, BytesPerByte = 2000 };

    private static string ReadVariables(string text) =>
        $"{ReadSettings(text, ImportFormat.Dotenv)}\0{ReadSettings(text, ImportFormat.Env)}";

    private static string ReadSettings(string text, ImportFormat format) => string.Join(
        '\0', SettingsFile.Parse(text, format, [], findsSecrets: true).Puts.Select(put => put.Value.Length));

    /// <summary>No input may ask the network.</summary>
    private static IPAddress[] NoAddress(string name) => [IPAddress.Loopback];

    private static string LoadConfig(string text) => Load(text, path => new ConfigSources { File = path, Resolve = NoAddress });

    private static string LoadVariables(string text) => Load(text, path => new ConfigSources { EnvironmentFile = path, Resolve = NoAddress });

    private static string Load(string text, Func<string, ConfigSources> sources) =>
        FromFile(text, path => $"{KvdConfig.Load(sources(path)) with { Values = [] }}");

    private static string ReadSecret(string text) => FromFile(text, path =>
    {
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return SecretFile.TextOf(SecretFile.Read(path));
    });

    private static string FromFile(string text, Func<string, string> read)
    {
        var path = Path.Combine(Path.GetTempPath(), $"kvd-fuzz-{Environment.ProcessId}.conf");
        try
        {
            File.WriteAllText(path, text);
            return read(path);
        }
        finally
        {
            File.Delete(path);
        }
    }

    private static string? ReadRevision(string text)
    {
        if (!WireRevision.TryParse(text, out var revision))
            return WireRevision.TryParseVersion(text, out var term, out var index) ? $"{term}.{index}" : $"{WireRevision.Parse(text)}";
        if (WireRevision.Parse($"{revision}") != revision) throw new InvalidOperationException($"{revision} is read as another");
        return $"{revision}";
    }

    /// <summary>Whatever the words are, parsing reports errors and does not throw; and what it says can be printed.</summary>
    private static string ParseCommand(string text)
    {
        var tree = new CommandTree();
        var parse = tree.Parse(RawArguments.MarkLiterals(OptionValues.Bind(tree.Root, text.Split(' '), out _)));
        return $"{parse.CommandResult.Command.Name} {string.Join('|', parse.Errors.Select(error => CommandLine.Printable(error.Message, parse)))}";
    }

    private static string ReadBatch(string text) =>
        string.Join('\n', (BatchOperations.ReadAsync(StreamOf(text), default).GetAwaiter().GetResult() ?? []).Select(
        operation =>
            $"{operation.Kind} {Convert.ToHexString(operation.Key.Span)} {Convert.ToHexString(operation.Value.Span)} {operation.TtlMs} {operation.Condition}"));

    private static string ReadRecord(string text)
    {
        var records = new ImportRecords(stated: null, prefix: [], nowMs: () => 0);
        var reader = records.ReaderOf(StreamOf(text));
        var meaning = new StringBuilder();
        while (reader.NextAsync(default).AsTask().GetAwaiter().GetResult() is { } record)
            if (records.PutOf(record) is { } put)
                meaning.Append($"{Convert.ToHexString(put.Key.Span)} {Convert.ToHexString(put.Value.Span)} {put.ExpiresAtMs}\n");
        return meaning.ToString();
    }

    private static string ReadKey(string text)
    {
        var reader = new JsonRecordReader(new TextWindow(Encoding.UTF8.GetBytes(text)), 1 << 20, example: "");
        var record = reader.NextAsync(default).AsTask().GetAwaiter().GetResult();
        return Convert.ToHexString(record?.Read(GetManyRoute.KeyOf) ?? []);
    }

    private static MemoryStream StreamOf(string text) => new(Encoding.UTF8.GetBytes(text));

    private static Decoded ReadArguments(ReadOnlyMemory<byte> input)
    {
        var argument = RawArguments.Decode(input.Span);
        if (!RawArguments.ToBytes(argument).AsSpan().SequenceEqual(input.Span)) throw new InvalidOperationException("the bytes of an argument change");
        var bytes = input.ToArray();
        var restored = RawArguments.Restore([.. Encoding.UTF8.GetString(bytes).Split('\0')], () => bytes);
        return Decoded.Of(Encoding.Unicode.GetBytes(string.Join('\0', restored) + RawArguments.Printable(argument)));
    }

    private static Decoded ReadHead(ReadOnlyMemory<byte> input)
    {
        var head = input.ToArray();
        var isComplete = RequestHead.TryAllowMissingLength(head);
        return isComplete ? Decoded.Of(head) : Decoded.Refused;
    }
}
