using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Measurement;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose;

/// <summary>`du [PREFIX]`: shows the keys and bytes of each folder, and the largest keys.</summary>
internal sealed class DuCommand : CtlCommand
{
    private readonly Argument<string?> _prefix = Symbols.OptionalOperand("PREFIX", "count only the keys with this prefix");
    private readonly KeyEncoding _keyBase64 = new("PREFIX is");

    private readonly Option<string> _separator = Symbols.Word<string>(
        "--separator", "TEXT", "what ends the name of a folder, such as : (default: /)",
        $"a text of 1 to {SizesRequest.MaxSeparatorBytes} bytes",
        (word, out text) => RawArguments.ToBytes(text = word).Length is > 0 and <= SizesRequest.MaxSeparatorBytes,
        otherwise: "/");

    private readonly Option<long?> _limit =
        Symbols.Number("--limit", "N", $"list the N largest folders (default: {SizeSurvey.DefaultFolders})", 1, SizeSurvey.MaxFolders);

    public DuCommand() : base("du", "show the largest folders and keys", "kvctl du {shop}/")
    {
        Arguments.Add(_prefix);
        AddOptions(_limit, _separator, _keyBase64);
    }

    public override string Details =>
        "A folder is a key's beginning, up to the first separator after PREFIX. "
        + "Only --json prints very long names in full. A size counts the keys and values of live records in one "
        + "replica, without compression or history. The primaries read all these records, and send only counts. "
        + "A token must allow a scan of PREFIX.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var prefix = _keyBase64.Prefix(parse, parse.GetValue(_prefix));
        await using var client = await context.ConnectToAllAsync();
        var limit = (int)(parse.GetValue(_limit) ?? SizeSurvey.DefaultFolders);
        var separator = RawArguments.ToBytes(parse.GetValue(_separator)!);
        var survey = await SizeSurvey.RunAsync(client, prefix, limit, separator, context.Interrupted);
        context.Print(SizesDocument.Json(survey), SizesDocument.Text(survey));
        return ExitCode.Done;
    }
}
