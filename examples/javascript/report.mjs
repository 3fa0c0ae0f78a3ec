// node report.mjs TEXT: takes a lock, works, and saves the text unless the lock is lost.
import {setTimeout as sleep} from "node:timers/promises";
import {Lock} from "./tenure.mjs";

const lock = await Lock.acquire("/locks/app/report", 10);
try {
    await lock.renew(2000);
    console.log(`locked, token ${lock.token}`);
    await sleep(2000); // the work
    await lock.save("/app/report", process.argv[2]);
    console.log("saved");
} finally {
    await lock.release();
}
