"""What `scaling` times. `team:` has ten accounts with ten payments each at any size, and `<new>` is a fresh name.

`SUBMIT` opens a page of the web UI and sends its form. `AS` names the accounts of the token that sends a request.
"""

MONTH = "from=<first>&to=<last>"
HOLD = "bankctl hold team:1 team:2 5 --id <new>"
PAY = '"from":"team:1","to":"busy","amount":"1.00"'

# Reads come first, so that the writes do not change their answers. A node paces the reviews of attestations,
# and the attestation before each one outlasts that pause.
OPERATIONS = f"""\
GET /v1/accounts/busy
GET /v1/accounts/busy?at=<last>
GET /v1/accounts/busy/proof
GET /v1/accounts/busy/history?order=desc&limit=20
GET /v1/accounts/team:0/history
GET /v1/accounts/busy/statement?{MONTH}
GET /v1/accounts/busy/statement?{MONTH}&limit=20
GET /v1/accounts/team:0/statement
GET /v1/accounts?after=<middle>
GET /v1/accounts?prefix=team
GET /v1/accounts?prefix=user&after=<middle>
GET /v1/accounts?max_balance=0&after=<middle>
GET /v1/accounts?at=<last>&after=<middle>
GET /v1/accounts?at=<last>&prefix=team
GET /v1/totals?prefix=team
GET /v1/totals?prefix=team&at=<last>
GET /v1/totals?prefix=user&at=<last>
GET /v1/turnover?prefix=team&{MONTH}
GET /v1/turnover?prefix=user&{MONTH}&limit=100
GET /v1/turnover?prefix=user&{MONTH}&group=day
GET /v1/turnover?account=busy&{MONTH}
GET /v1/turnover?account=busy&{MONTH}&group=day
GET /v1/holds
GET /v1/holds?account=team:0
GET /v1/holds?account=busy
GET /v1/holds/held
GET /v1/requests/<paid>
GET /v1/requests/<paid>/receipt
GET /v1/search?meta=order:<order>
GET /v1/search?account=busy&limit=20
GET /v1/search?{MONTH}&limit=20
GET /v1/search?q=absent
GET /v1/export?format=csv&{MONTH}
GET /v1/blocks?limit=5
GET /v1/blocks/1
GET /v1/events?from=1&account=team:0&follow=false
GET /v1/assets
GET /v1/period
GET /v1/keys
GET /v1/consistency?old=2
GET /v1/checkpoint
GET /v1/status
AS team:0 GET /v1/accounts
AS team:0 GET /v1/holds
AS team:0 GET /v1/search?limit=20
AS team:0 GET /payments
AS team:* GET /v1/accounts
AS team:* GET /v1/holds
AS team:* GET /payments
GET /
GET /payments
GET /payments?{MONTH}
GET /payments?state=declined
GET /accounts
GET /accounts?find=team
GET /account?name=busy
GET /account?name=busy&{MONTH}
GET /account?name=team:0
GET /holds
GET /holds?account=team:0
GET /approvals
GET /request?id=<paid>
GET /search?q=<paid>
GET /month-end?at=<last>
GET /month-end?at=<last>&under=team
GET /trial-balance.csv?at=<last>
GET /turnover.csv?at=<last>&under=team
GET /totals?prefix=team&at=<last>
GET /statement.csv?name=busy&{MONTH}
GET /payments.csv?{MONTH}
GET /receipt?id=<paid>&file=receipt
GET /proof?account=busy&file=proof
GET /blocks
GET /block?height=1
bankctl balance busy
bankctl balance busy --at <last>
bankctl accounts
bankctl accounts --at <last>
bankctl accounts --prefix team
bankctl accounts --prefix team --at <last>
bankctl totals team --at <last>
bankctl turnover team --from <first> --to <last>
bankctl history busy --limit 20
bankctl statement busy --from <first> --to <last>
bankctl holds team:0
bankctl show <paid>
bankctl receipt <paid>
bankctl find --meta order=<order>
bankctl export --format csv --from <first> --to <last>
bankctl blocks
bankctl status
POST /v1/transfers {{{PAY}}}
POST /v1/transfers {{{PAY},"date":"<last>"}}
POST /v1/transfers?dry_run=true {{{PAY}}}
POST /v1/transactions {{"steps":[{{"op":"draw","from":["team:2","team:1"],"to":"busy","amount":"1.00"}}]}}
POST /v1/transfers/linked {{"transfers":[{{{PAY}}},{{{PAY}}}]}}
POST /v1/transfers/batch {{"transfers":[{{"id":"<new>",{PAY}}}]}}
POST /v1/credits {{"account":"busy","amount":"1.00"}}
POST /v1/debits {{"account":"busy","amount":"1.00"}}
POST /v1/holds {{{PAY},"expires_in_s":60}}
{HOLD} && POST /v1/holds/<new>/post {{}}
{HOLD} && POST /v1/holds/<new>/void {{}}
POST /v1/holds/held/adjust {{"amount":"999.00"}}
POST /v1/requests/<paid>/reverse {{"amount":"0.01"}}
POST /v1/accounts {{"account":"<new>"}}
bankctl open <new> && POST /v1/accounts/<new>/close {{}}
POST /v1/accounts/busy/metadata {{"metadata":{{"note":"<new>"}}}}
POST /v1/accounts/team:9/overdraft {{"overdraft":"unlimited"}}
POST /v1/accounts/busy/freeze {{}}
POST /v1/accounts/busy/unfreeze {{}}
POST /v1/period/close {{"day":"<first>"}}
POST /v1/period/reopen {{"day":"<first>"}}
POST /v1/attestations {{"prefix":"team:"}}
SUBMIT /pay/review?id=<new>&from=team:1&to=busy&amount=1
bankctl transfer team:1 busy 1 --id <new> && SUBMIT /refund/review?id=<new>-back&payment=<new>
{HOLD} && SUBMIT /capture/review?id=<new>-end&hold=<new>
{HOLD} && SUBMIT /void/review?id=<new>-end&hold=<new>
SUBMIT /open/review?id=<new>&account=<new>
SUBMIT /freeze/review?id=<new>&account=team:9&frozen=true
SUBMIT /period/review?id=<new>&how=close&day=<first>
bankctl attest team: && SUBMIT /attest/review?id=<new>&prefix=team:
bankctl transfer team:1 busy 1
bankctl deposit busy 1
bankctl withdraw busy 1
bankctl draw team:2,team:1 busy 1
{HOLD} && bankctl adjust <new> 6
{HOLD} && bankctl void <new>
{HOLD} && bankctl capture <new>
bankctl refund <paid> 0.01
bankctl open <new> && bankctl close <new>
""".splitlines()
