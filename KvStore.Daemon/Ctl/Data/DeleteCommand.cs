using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`delete KEY...` and `delete --prefix PREFIX`: deletes keys. A missing key is not an error.</summary>
internal sealed class DeleteCommand : CtlCommand
{
    private readonly Argument<string[]> _keys = Symbols.OptionalOperands("KEY", "keys to delete");
    private readonly Option<string?> _prefix = Symbols.Text("--prefix", "PREFIX", "delete all keys with this prefix, instead of KEY, and print the count");
    private readonly WriteModeOptions _mode = new();
    private readonly KeyEncoding _keyBase64 = new("KEY and PREFIX are");

    public DeleteCommand() : base("delete", "delete keys; a missing key is not an error", "kvctl delete user/42 user/43")
    {
        Arguments.Add(_keys);
        Option[] forKeys = [_mode.IfPresent, _mode.IfVersion, _mode.IfHeld, _mode.PrintOld, _mode.RequestId];
        AddOptions([_prefix, _mode.Yes, _mode.Strong, _mode.Fast, .. forKeys, _mode.Quiet, _keyBase64]);
        Exclusive(_mode.Strong, _mode.Fast);
        Exclusive(_mode.IfPresent, _mode.IfVersion);
        foreach (var option in forKeys) Exclusive(_prefix, option);
    }

    public override bool KnowsTrace => true;

    public override bool WritesArguments => true;

    public override bool ServesPrograms => true;

    public override WriteOrigin OriginOf(ParseResult parse) => WriteOrigin.Manual();

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        context = _mode.OutputOf(parse, context);
        var keys = Array.ConvertAll(parse.GetValue(_keys) ?? [], key => _keyBase64.Key(parse, key));
        if (parse.GetValue(_prefix) is { } prefix)
        {
            if (keys.Length > 0) throw new UsageException("KEY and --prefix cannot be used together");
            if (context.Settings.Trace) throw new UsageException("--trace and --prefix cannot be used together");
            var bytes = _keyBase64.Prefix(parse, prefix);
            if (bytes.Length == 0) throw new UsageException("--prefix is empty, which would delete all keys: give at least one byte");
            var mode = _mode.Mode(parse, context.Settings.Write, conditional: false);
            return new PrefixDeletion(bytes, mode, context.ToTheEnd()).RunAsync();
        }

        if (keys.Length == 0) throw new UsageException("'delete' needs KEY... or --prefix");
        var condition = _mode.Condition(parse);
        if (condition is { Kind: not ConditionKind.IfPresent } && keys.Length > 1) throw new UsageException("--if-version works with one key only");
        if (!_mode.IdOf(parse).IsNone && keys.Length > 1) throw new UsageException("--request-id works with one key only: each delete needs its own");
        var options = new WriteOptions(
            _mode.Mode(parse, context.Settings.Write, condition is not null), Condition: condition ?? WriteCondition.None, RequestId: _mode.IdOf(parse))
        {
            ReturnsPrevious = parse.GetValue(_mode.PrintOld),
        };
        var held = _mode.Held(parse, context, keys);
        return new WriteRun(context.ToTheEnd(), WriteKind.Delete, options, held).RunAsync(keys, default);
    }
}
