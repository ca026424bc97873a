using System.Text;
using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Data.Input.Formats;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>What the readers of JSON, YAML and CSV make of a text.</summary>
[Parallelizable]
internal sealed class SettingFormatTests
{
    [TestCase("Json", """{"v": 1.10, "n": 1e3, "on": true, "s": "\u00e9"}""", "v=1.10|n=1e3|on=true|s=é")]
    [TestCase("Json", "// shop\n{\"db\": {\"pool\": {\"max\": 5}, \"none\": {}},}", "db/pool/max=5")]
    [TestCase("Json", """{"a": "null", "a": "null", "b": "[1]"}""", "a=null|b=[1]")]
    [TestCase("Yaml", "v: 1.10\numask: 0027\nland: no\nat: 12:30\nnone:", "v=1.10|umask=0027|land=no|at=12:30|none=")]
    [TestCase("Yaml", "---\na: 'null' # b\nc: !!str ~\nd: \"#fff\"\ne: # none\n---\n", "a=null|c=~|d=#fff|e=")]
    [TestCase("Yaml", "a: |\n  x\n  y\nb: {c: d}", "a=x\ny\n|b/c=d")]
    [TestCase("Yaml", "a: &a\n  x: &one 1\n  y: 2\nb:\n  y: *one\n  <<: [*a, {x: 3}]", "a/x=1|a/y=2|b/y=1|b/x=1")]
    [TestCase("Yaml", "# nothing yet\n", "")]
    [TestCase("Csv", "id,key,value\n1,PORT,0080\n2,A,\"x,\"\"y\"\"\nz\"\n", "PORT=0080|A=x,\"y\"\nz")]
    [TestCase("Csv", "Shop, east\n\n Value ; Name ;\n1,5 ; rate ;\n;;\n", "rate=1,5")]
    [TestCase("Csv", "sep=;\r\nkey;value;note\r\n# old\r\na; 1;x,y\r\n", "a= 1")]
    [TestCase("Csv", "Setting Name\tDefault value\tValue\na\t0\t{\"b\":1,\"c\":2}\nd\t0\t", "a={\"b\":1,\"c\":2}|d=")]
    [TestCase("Csv", "PORT,8080\nregion,east\n", "PORT=8080|region=east")]
    [TestCase("Csv", "HOST;db\n", "HOST=db")]
    [TestCase("Csv", "db/host, \"a,b\"\n", "db/host=a,b")]
    [TestCase("Env", "A=1\nA=1\nB=a # b\nC=a#b\nD='a #b'\nE=host=db user=x", "A=1|B=a|C=a#b|D=a #b|E=host=db user=x")]
    public void Each_value_stays_as_it_is_written(string format, string text, string stored)
    {
        var settings = Parse(format, text);
        settings.Doubts.All.ShouldBeEmpty();
        TextOf(settings).ShouldBe(stored);
    }

    [TestCase("Json", "{\n\"a\": [1, 2]}", "line 2: a: a list", "a/0=1|a/1=2")]
    [TestCase("Json", "{\"a\":\nnull}", "line 2: a: null", "a=null")]
    [TestCase("Json", "{\"a/b\": 1,\n\"a\": {\"b\": 2}}", "line 2: a/b is set again", "a/b=2")]
    [TestCase("Json", """{"key": "a", "value": "b"}""", "line 1: the fields of a record", "key=a|value=b")]
    [TestCase("Yaml", "a: {x: 1}\na: {y: 2}", "line 2: a is set again", "a/y=2")]
    [TestCase("Yaml", "a:\n- b: 1", "line 2: a: a list", "a/0/b=1")]
    [TestCase("Yaml", "a: ~", "line 1: a: null", "a=~")]
    [TestCase("Yaml", "é😀: 1\ncolor: #fff\n", "line 2: color: the text from # on", "é😀=1|color=")]
    [TestCase("Csv", "Feld;Wert\na;1", "line 1: the row may be a header", "Feld=Wert|a=1")]
    [TestCase("Csv", "a,1\nkey,value\nb,2", "line 1: the rows above the header", "b=2")]
    [TestCase("Csv", "key,value,ttl\na,1,5", "line 1: the column 'ttl'", "a=1")]
    [TestCase("Csv", "key,value\na,\"1\n\"\na,2", "line 4: a is set again", "a=2")]
    [TestCase("Csv", "key,value\n#a,1", "line 2: #a: the row is no comment", "#a=1")]
    [TestCase("Env", "A=1\nA=2", "line 2: A is set again", "A=2")]
    public void A_doubt_names_its_line_and_its_reading(string format, string text, string doubt, string stored)
    {
        var settings = Parse(format, text);
        settings.Doubts.All.ShouldHaveSingleItem().ShouldStartWith(doubt);
        TextOf(settings).ShouldBe(stored);
    }

    [TestCase("Json", "{\n\"a\": secret}", "line 2: not JSON")]
    [TestCase("Json", "{\"a\": 1}\n{\"b\": 2}", "line 2: settings are one object")]
    [TestCase("Json", "{\"a\": \"secret", "line 1: not JSON")]
    [TestCase("Json", "[1]", "line 1: expected names with values")]
    [TestCase("Json", "{\"\": 1}", "line 1: a name is empty")]
    [TestCase("Yaml", "a: 1\n---\nb: 2", "line 3: a second document")]
    [TestCase("Yaml", "a: 1\nb: !vault secret", "line 2: kvctl cannot evaluate the tag !vault")]
    [TestCase("Yaml", "a: &a\n  b: *a", "line 2: an alias has no finished anchor")]
    [TestCase("Yaml", "a: {{ secret }}", "line 1: a name is no text")]
    [TestCase("Yaml", "a: 1\nb: secret: c", "line 2: not YAML")]
    [TestCase("Yaml", "a: [secret\nb: 1", "not YAML")]
    [TestCase("Yaml", "<<: 1", "line 1: << merges only")]
    [TestCase("Yaml", "secret", "line 1: expected names with values")]
    [TestCase("Csv", "key,value\na,1,5", "line 2: the row has too many cells")]
    [TestCase("Csv", "key,value\na", "line 2: the row has too few cells")]
    [TestCase("Csv", "key,value\n,secret", "line 2: the name is empty")]
    [TestCase("Csv", "key,value\na,5\" secret\nb,3\" disk", "line 2: a quote")]
    [TestCase("Csv", "key,value\na,\"secret\nb,1", "line 2: a quote")]
    [TestCase("Csv", "key,value,value\na,1,2", "line 1: several columns")]
    [TestCase("Csv", "a;1,5", "line 1: it is not clear which columns")]
    [TestCase("Csv", "id,host,port\n1,a,2", "line 1: it is not clear which columns")]
    [TestCase("Env", "<<<<<<< HEAD\nA=1\n=======\nA=2\n>>>>>>> new", "line 1: a merge conflict")]
    [TestCase("Yaml", "a: 1\n<<<<<<< HEAD\nb: 1\n=======\nb: 2\n>>>>>>> new", "line 2: a merge conflict")]
    public void A_fault_names_its_line_and_no_value(string format, string text, string fault)
    {
        var message = Should.Throw<FormatException>(() => Parse(format, text)).Message;
        message.ShouldContain(fault);
        message.ShouldNotContain("secret");
    }

    [TestCase("{{x: *a{0}, y: *a{0}}}")]
    [TestCase("[*a{0}, *a{0}]")]
    public void Nested_aliases_are_refused_before_they_are_expanded(string twice)
    {
        var lines = Enumerable.Range(0, 60).Select(i => $"a{i + 1}: &a{i + 1} {string.Format(null, twice, i)}\n");
        Should.Throw<FormatException>(() => Parse("Yaml", $"a0: &a0 {{}}\n{string.Concat(lines)}"))
            .Message.ShouldContain("the aliases repeat more than");
    }

    [Test]
    public void Deep_nesting_is_refused([Values("Json", "Yaml")] string format) =>
        Should.Throw<FormatException>(() => Parse(format, $"{{\"a\": {new string('[', 100_000)}"))
            .Message.ShouldStartWith("line 1: ");

    [TestCase("a.yaml", """{"key":"a","value":"b"}""", null)]
    [TestCase("a.json", """{"key":"a","vaule":"b"}""", null)]
    [TestCase("a.json", """[{"Key":"a","Flags":0}]""", null)]
    [TestCase("a.json", """{"header":{"revision":5}}""", null)]
    [TestCase("-", """{"header":"Shop","count":3}""", "Json")]
    [TestCase("-", """{"key":"a","secret":"b","region":"c","bucket":"d"}""", "Json")]
    [TestCase("-", "a: 1", null)]
    [TestCase("A.YML.gz", "{a: 1}", "Yaml")]
    [TestCase("a.tsv", "a\t1", "Csv")]
    [TestCase("shop/.env.production", "A=1", "Env")]
    public void Records_stay_records_under_any_name(string path, string text, string? format) =>
        (InputFormats.ForImport(path, text)?.ToString()).ShouldBe(format);

    [TestCase("a.yaml", "# shop\nA=b: c", "Env")]
    [TestCase("a.csv", "A=1,2", "Env")]
    [TestCase("a.csv", "sep=;\nkey;value", "Csv")]
    [TestCase("a.yaml", "url: a=b", "Yaml")]
    [TestCase("-", "{\"a\": 1}", "Json")]
    public void Variables_stay_variables_under_any_name(string path, string text, string format) =>
        InputFormats.ForSync(path, text).ToString().ShouldBe(format);

    private static SettingList Parse(string format, string text) =>
        SettingsFile.Parse(text, Enum.Parse<ImportFormat>(format), prefix: []);

    private static string TextOf(SettingList settings) => string.Join('|', settings.Puts.Select(
        put => $"{Encoding.UTF8.GetString(put.Key.Span)}={Encoding.UTF8.GetString(put.Value.Span)}"));
}
